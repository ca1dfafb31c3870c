package logbridge

import (
	"context"
	"log/slog"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/time/rate"
)

// A warning or an error is logged limitBurst times, and then once per limitInterval.
const (
	limitBurst    = 10
	limitInterval = time.Minute
)

// Limit returns a logger that lowers frequent warnings and errors with the same message to debug, whatever their
// attributes are. The next one that passes says how many were lowered.
func Limit(l *slog.Logger) *slog.Logger {
	budgets, _ := lru.New[string, *budget](maxRepeatKeys) // fails only for a size below 1
	return slog.New(limited{l.Handler(), new(sync.Mutex), budgets})
}

type limited struct {
	slog.Handler
	mu      *sync.Mutex
	budgets *lru.Cache[string, *budget]
}

type budget struct {
	*rate.Limiter
	lowered int
}

func (h limited) WithAttrs(attrs []slog.Attr) slog.Handler {
	return limited{h.Handler.WithAttrs(attrs), h.mu, h.budgets}
}

func (h limited) WithGroup(name string) slog.Handler {
	return limited{h.Handler.WithGroup(name), h.mu, h.budgets}
}

func (h limited) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn {
		r = h.charge(r.Clone())
		if !h.Enabled(ctx, r.Level) {
			return nil
		}
	}
	return h.Handler.Handle(ctx, r)
}

func (h limited) charge(r slog.Record) slog.Record {
	h.mu.Lock()
	defer h.mu.Unlock()
	b, known := h.budgets.Get(r.Message)
	if !known {
		b = &budget{Limiter: rate.NewLimiter(rate.Every(limitInterval), limitBurst)}
		h.budgets.Add(r.Message, b)
	}
	if !b.Allow() {
		r.Level = slog.LevelDebug
		b.lowered = b.lowered + 1
	} else if b.lowered > 0 {
		r.AddAttrs(slog.Int("suppressed", b.lowered))
		b.lowered = 0
	}
	return r
}
