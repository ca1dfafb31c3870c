package mirror

import (
	"context"
	"errors"
	"strings"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/backoff"
)

// Reporter commits the reports of a node.
type Reporter interface {
	Report(ctx context.Context, c command.Command) (command.Result, error)
}

// revision identifies one state of one mirror. Every report changes it, which ends the worker and starts the next.
type revision struct {
	image gallery.ImageRef
	etag  uint64
}

func revisionOf(m *gallery.Mirror) revision { return revision{m.Image, m.ETag} }

// retry calls step until it returns true or ctx ends.
func retry(ctx context.Context, step func() (done bool)) {
	for pause := backoff.New(backoff.Policy{Base: time.Second, Max: 30 * time.Second}, nil); !step() && pause.Wait(ctx) == nil; {
	}
}

// send repeats a report until it is committed or outdated.
func send(ctx context.Context, to Reporter, report *command.MirrorReport) {
	retry(ctx, func() bool {
		if ctx.Err() != nil {
			return true
		}
		_, err := to.Report(ctx, report)
		return err == nil || errors.Is(err, gallery.ErrPrecondition)
	})
}

func failure(m *gallery.Mirror, reason string) *command.MirrorReport {
	reason = strings.ToValidUTF8(reason[:min(len(reason), gallery.MaxLastError)], "")
	return &command.MirrorReport{Image: m.Image, ETag: m.ETag, Error: reason}
}
