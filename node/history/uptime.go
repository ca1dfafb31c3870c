package history

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"loggia/internal/backoff"
)

const (
	// uptimeFile is in the Raft directory, so a revert or a copy of the log takes it along.
	uptimeFile     = "uptime"
	uptimeInterval = time.Second
	// maxUptimeGap is the longest time without a leader that still counts as running. It covers an election.
	maxUptimeGap = 15 * time.Second
	// maxSpans keeps the file within one page.
	maxSpans = 64
)

// span is the first and the last millisecond of a period, in Unix time.
type span [2]int64

// spans is sorted, and its periods do not overlap.
type spans []span

func (all spans) cover(t time.Time) bool {
	at := t.UnixMilli()
	return slices.ContainsFunc(all, func(s span) bool { return s[0] <= at && at <= s[1] })
}

func (all spans) reachBackTo(t time.Time) bool { return len(all) > 0 && all[0][0] <= t.UnixMilli() }

// union returns the latest periods of both lists. It cuts off what follows now, which a wrong clock has recorded.
func (all spans) union(more spans, now time.Time) (out spans) {
	sorted := slices.Concat(all, more)
	slices.SortFunc(sorted, func(a, b span) int { return cmp.Compare(a[0], b[0]) })
	for _, s := range sorted {
		s[1] = min(s[1], now.UnixMilli())
		switch last := len(out) - 1; {
		case s[0] > s[1]:
		case last >= 0 && s[0] <= out[last][1]:
			out[last][1] = max(out[last][1], s[1])
		default:
			out = append(out, s)
		}
	}
	return out[max(0, len(out)-maxSpans):]
}

// uptime records when the cluster had a leader. The Raft log cannot show that for an idle cluster. A node adds the
// record of a member to its own once its history includes that member's state. It is safe for concurrent use.
type uptime struct {
	mu       sync.Mutex
	spans    spans     // replaced, and never modified
	lastSeen time.Time // when this process last knew a leader
}

func (u *uptime) get() spans {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.spans
}

func (u *uptime) add(more spans, now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.spans = u.spans.union(more, now)
}

// extend records that there is a leader. It compares readings of the system clock, because a machine that resumes from
// saved memory has no gap in its monotonic one.
func (u *uptime) extend(now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	now = now.Round(0)
	from := u.lastSeen
	if gap := now.Sub(from); gap < 0 || gap > maxUptimeGap {
		from = now
	}
	u.lastSeen = now
	u.spans = u.spans.union(spans{{from.UnixMilli(), now.UnixMilli()}}, now)
}

// currentUptime returns the record up to this moment. Raft forgets a leader in its main loop, which may be waiting for the
// disk. So the record can include a time without a quorum, for as long as the node's disk hangs.
func (g *Guard) currentUptime() spans {
	if _, _, known := g.raft.Leader(); known {
		g.uptime.extend(g.o.Now())
	}
	return g.uptime.get()
}

// recordUptime keeps the file current until the guard is closed. It does not sync, so a power cut loses what the operating
// system has not written back.
func (g *Guard) recordUptime() {
	var saved spans
	for backoff.Sleep(g.ctx, uptimeInterval) == nil {
		current := g.currentUptime()
		if slices.Equal(current, saved) {
			continue
		}
		saved = current
		if err := g.saveUptime(current); err != nil {
			g.o.Log.Debug("could not record the cluster's uptime", "error", err)
		}
	}
}

// saveUptime overwrites the file in place. The rest of a longer record may follow the new line.
func (g *Guard) saveUptime(all spans) error {
	f, err := os.OpenFile(filepath.Join(g.o.Dir, uptimeFile), os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(sign(g.o.Secret, uptimeFile, all) + "\n")
	return errors.Join(err, f.Close())
}
