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

type identity struct{ severity, kind, subject, advice string }

func identityOf(p v1.Problem) identity { return identity{p.Severity, p.Check, p.Subject, p.Advice} }

// history gives the problems of some sources their start, and logs when they begin and end.
type history struct {
	sources []Source
	log     *slog.Logger

	mu      sync.Mutex // held during a check, so that an older result cannot replace a newer one
	current []v1.Problem
	known   map[identity]episode
}

type episode struct {
	began, seen time.Time
	logged      bool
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
		h.known = map[identity]episode{}
	}
	now, begun := time.Now(), map[string]int{}
	for i, p := range h.current {
		e, known := h.known[identityOf(p)]
		if !known {
			begun[p.Check]++
			if e = (episode{began: now, logged: begun[p.Check] <= maxLogged}); e.logged {
				h.logBegin(p)
			}
		}
		e.seen = now
		h.known[identityOf(p)], h.current[i].Since = e, e.began.UTC().Truncate(time.Second)
	}
	for kind, n := range begun {
		if n > maxLogged {
			h.log.Warn("more problems began; see loggia status", "kind", kind, "count", n-maxLogged)
		}
	}
	for id, e := range h.known {
		if now.Sub(e.seen) < relapseTime {
			continue
		}
		if delete(h.known, id); e.logged {
			h.log.Info("problem ended", "kind", id.kind, "subject", id.subject, "lasted", e.seen.Sub(e.began).Round(time.Second))
		}
	}
	return h.current
}

func (h *history) logBegin(p v1.Problem) {
	level := slog.LevelWarn
	if p.Severity == v1.SeverityFailed {
		level = slog.LevelError
	}
	h.log.Log(context.Background(), level, "problem began", "kind", p.Check, "subject", p.Subject, "cause", p.Detail, "advice", p.Advice)
}
