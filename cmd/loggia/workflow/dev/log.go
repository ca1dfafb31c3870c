package dev

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
)

// logFilter hides Raft's warnings while loggia dev starts or stops. Nodes start and stop one at a time, so elections
// and failed requests are expected then.
type logFilter struct {
	slog.Handler
	running *atomic.Bool
	raft    bool
}

// Enabled hides nothing if the log level is below warn.
func (f logFilter) Enabled(ctx context.Context, level slog.Level) bool {
	if f.raft && level == slog.LevelWarn && !f.running.Load() && !f.Handler.Enabled(ctx, slog.LevelInfo) {
		return false
	}
	return f.Handler.Enabled(ctx, level)
}

func (f logFilter) WithAttrs(attrs []slog.Attr) slog.Handler {
	f.raft = f.raft || slices.ContainsFunc(attrs, slog.String("component", "raft").Equal)
	f.Handler = f.Handler.WithAttrs(attrs)
	return f
}
