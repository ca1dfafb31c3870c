package mirror

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	"github.com/google/uuid"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/backoff"
	"loggia/internal/checksum"
	"loggia/internal/outgoing"
	"loggia/internal/textinput"
	"loggia/node/controller/schedule"
)

const (
	listTimeout = time.Minute
	maxChecks   = 8 // at once on a node
	// takeOver is how long each further node of the region waits for the one before it.
	takeOver = 10 * time.Second
)

// Checker reads the checksum lists of one region's mirrors.
type Checker struct {
	Self    gallery.NodeID
	Region  gallery.RegionName
	Watched func() (*state.View, *state.Watch)
	Reports Reporter
	// Fetch downloads at most limit bytes, if the node's imports configuration allows the URL.
	Fetch func(ctx context.Context, url string, limit int64) ([]byte, error)
	// Authorize fails if the mirror's creator may no longer add versions.
	Authorize func(context.Context, *gallery.Mirror) error
	Now       func() time.Time
}

// Run works until ctx ends.
func (c Checker) Run(ctx context.Context) error {
	slots := admission.New(admission.Options{Capacity: maxChecks, Headroom: true})
	return schedule.Workers[revision, *gallery.Mirror]{Watched: c.Watched, Key: revisionOf,
		List: func(v *state.View) []*gallery.Mirror {
			return slices.DeleteFunc(v.Mirrors(""), func(m *gallery.Mirror) bool {
				return m.Location != c.Region || m.Status.Pending != nil
			})
		},
		Work: func(ctx context.Context, m *gallery.Mirror) {
			if c.waitUntilDue(ctx, m) != nil {
				return
			}
			slot, err := slots.Acquire(ctx, admission.Request{Owner: admission.Owner{Tenant: string(m.Image.Subscription)}})
			if err != nil {
				return
			}
			report := c.check(ctx, m)
			slot.Release()
			send(ctx, c.Reports, report)
		}}.Run(ctx)
}

// waitUntilDue staggers the region's nodes. The first report ends the others' wait, and a second one is refused.
func (c Checker) waitUntilDue(ctx context.Context, m *gallery.Mirror) error {
	v, _ := c.Watched()
	rank := slices.IndexFunc(v.Nodes(c.Region), func(n *gallery.Node) bool { return n.ID == c.Self })
	wait := min(max(m.Status.Due.Sub(c.Now()), 0), m.Interval)
	if m.Status.Requested {
		wait = 0 // whatever this node's clock says
	}
	return backoff.Sleep(ctx, wait+time.Duration(max(rank, 0))*takeOver)
}

func (c Checker) check(ctx context.Context, m *gallery.Mirror) *command.MirrorReport {
	if err := c.Authorize(ctx, m); err != nil {
		return failure(m, err.Error())
	}
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	list, err := c.Fetch(ctx, m.Checksums, checksum.MaxList)
	if errors.Is(err, outgoing.ErrForbidden) {
		err = fmt.Errorf("%w; see imports.allow on the nodes of region %s", err, c.Region)
	}
	if err != nil {
		return failure(m, "cannot read the checksum list: "+err.Error())
	}
	file, err := url.Parse(m.URL)
	if err != nil {
		return failure(m, err.Error())
	}
	entries, err := checksum.ParseList(textinput.Normalize(list))
	if err != nil {
		return failure(m, err.Error())
	}
	sum, err := entries.Find(file.Path)
	if err != nil {
		return failure(m, err.Error())
	}
	return &command.MirrorReport{Image: m.Image, ETag: m.ETag, Checksum: sum.Algorithm + ":" + sum.Hex,
		Import: gallery.ImportID(uuid.NewString())}
}
