package mirror

import (
	"context"
	"fmt"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/controller/schedule"
	"loggia/node/raftclient"
)

// Publisher creates the versions that mirrors have reserved, and reports the imports that failed. It runs on the leader.
type Publisher struct {
	State   raftclient.State
	Reports raftclient.Reporter
	Creator Creator
}

// task is a mirror whose pending version must be created. If failed is set, the import has failed with that message,
// and the failure must be reported instead.
type task struct {
	*gallery.Mirror
	failed string
}

// Run processes tasks until ctx ends. The caller must cancel ctx when the node loses leadership.
func (p Publisher) Run(ctx context.Context) error {
	return schedule.Workers[revision, task]{
		State: p.State,
		List:  tasks,
		Key:   func(t task) revision { return revisionOf(t.Mirror) },
		Work:  p.work,
	}.Run(ctx)
}

func tasks(v *state.View) (out []task) {
	if v.ExpiryHold() != nil {
		return nil
	}
	for _, m := range v.Mirrors("") {
		pending := m.Status.Pending
		if pending == nil {
			continue
		}
		if !pending.Started {
			out = append(out, task{Mirror: m})
			continue
		}
		for _, i := range v.Version(gallery.VersionRef{ImageRef: m.Image, Version: pending.Version}).Imports {
			if i.Failed() {
				out = append(out, task{m, fmt.Sprintf("the import failed: %s: %s", i.Reason, i.Message)})
			}
		}
	}
	return out
}

func (p Publisher) work(ctx context.Context, t task) {
	if t.failed == "" {
		retry(ctx, func() bool {
			switch err := p.Creator.Import(ctx, t.Mirror); gallery.KindOf(err) {
			case gallery.ErrNoLeader, gallery.ErrUnavailable, gallery.ErrUnknownOutcome:
				return false
			default:
				if err != nil {
					t.failed = fmt.Sprintf("cannot add version %s: %v", t.Status.Pending.Version, err)
				}
				return true
			}
		})
	}
	if t.failed != "" {
		send(ctx, p.Reports, failureReport(t.Mirror, t.failed))
	}
}
