package bootcmd

import (
	"context"
	"log/slog"
	"time"

	"loggia/internal/backoff"
)

// markUsedInterval is well below gallery.MinRetentionAge, for which retention spares a marked version.
const markUsedInterval = 15 * time.Minute

// useMarker tells the cluster that a version is being served, so that retention does not delete it while a guest runs
// from the cache for weeks.
type useMarker struct {
	disk    interface{ MarkUsed(context.Context) error }
	log     *slog.Logger
	failing bool
}

func (m *useMarker) mark(ctx context.Context) {
	bounded, cancel := context.WithTimeout(ctx, fillRetry)
	defer cancel()
	err := m.disk.MarkUsed(bounded)
	if err != nil && ctx.Err() == nil && !m.failing {
		m.log.Warn("cannot tell the cluster that this version is in use, so retention may delete it; retrying", "error", err)
	}
	m.failing = err != nil
}

// repeat marks the version until ctx ends. After an outage, it does so before a new leader first applies the policies.
func (m *useMarker) repeat(ctx context.Context) {
	for {
		pause := markUsedInterval
		if m.failing {
			pause = fillRetry
		}
		if backoff.Sleep(ctx, pause) != nil {
			return
		}
		m.mark(ctx)
	}
}
