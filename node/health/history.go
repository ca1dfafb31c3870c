package health

import (
	"context"
	"log/slog"
	"sync"
	"time"

	v1 "loggia/api/v1"
)

const (
	// relapseTime is how long a problem must be gone before the log says so. One that returns sooner keeps its start.
	relapseTime = 10 * time.Second
	// maxLogged limits the lines for each kind in one check. A store outage can affect every version.
	maxLogged = 10
)

// history tracks the problems of some sources from one check to the next. It sets the time at which each problem began,
// and logs when problems begin and end.
type history struct {
	sources []Source
	log     *slog.Logger

	mu      sync.Mutex // held during a check, so that an older result cannot replace a newer one
	current []v1.Problem
	known   map[string]episode // by ID
}

type episode struct {
	check, code, subject string
	began, seen          time.Time
	announced            bool // the log has its start, or has counted it
	logged               bool // the log has a line of its own for it
}

func (h *history) latest() []v1.Problem {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.current
}

// refresh checks the sources. The caller must not change the result.
func (h *history) refresh() []v1.Problem {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.current = nil
	for _, source := range h.sources {
		h.current = append(h.current, source.Problems()...)
	}

	if h.known == nil {
		h.known = map[string]episode{}
	}
	now := time.Now()
	begun := map[string]int{}
	for i, p := range h.current {
		e, known := h.known[p.ID]
		if !known {
			e = episode{check: p.Check, code: p.Code, subject: p.Subject, began: now}
		}
		if !e.announced && now.Sub(e.began) >= kindOf(p).logDelay {
			begun[p.Check]++
			e.announced = true
			e.logged = begun[p.Check] <= maxLogged
			if e.logged {
				h.logBegin(p)
			}
		}
		e.seen = now
		h.known[p.ID], h.current[i].Since = e, e.began.UTC().Truncate(time.Second)
	}

	for kind, n := range begun {
		if n > maxLogged {
			h.log.Warn("more problems began; see loggia status", "kind", kind, "count", n-maxLogged)
		}
	}

	h.forgetEnded(now)
	return h.current
}

func (h *history) forgetEnded(now time.Time) {
	for id, e := range h.known {
		if now.Sub(e.seen) < relapseTime {
			continue
		}
		delete(h.known, id)
		if e.logged {
			h.log.Info("problem ended", "kind", e.check, "subject", e.subject, "code", e.code,
				"lasted", e.seen.Sub(e.began).Round(time.Second))
		}
	}
}

func (h *history) logBegin(p v1.Problem) {
	level := slog.LevelWarn
	if p.Severity == v1.SeverityFailed {
		level = slog.LevelError
	}
	h.log.Log(context.Background(), level, "problem began", "kind", p.Check, "subject", p.Subject, "code", p.Code,
		"cause", p.Detail, "advice", p.Advice)
}
