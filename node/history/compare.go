package history

import (
	"slices"
	"time"

	"loggia/gallery"
)

// verdict is what another state means for this node.
type verdict int

const (
	included verdict = iota // this node's history contains the other state
	behind                  // this node lacks it, and may only have to catch up
	outdated                // this node's history has lost it
	foreign                 // it belongs to a copy that has left this node's history
	beside                  // it belongs to a recovered or restored cluster to which this one does not give way
)

// standpoint is what a node knows about itself when it judges another state.
type standpoint struct {
	stamp
	// timeThen is the time of the node's own state at the other state's index, or zero if the node does not remember it.
	timeThen     time.Time
	started, now time.Time // of this process
	uptime       spans
	removed      []gallery.NodeID
	// confirmed means that the node has passed a read barrier since it learned of the other state. It then has every
	// entry that its own cluster had committed.
	confirmed bool
}

// judgePeer judges a running node's state of the same generation. If the histories differ, the one that has abandoned
// committed entries is outdated, so the two nodes agree on which of them stops.
func (s standpoint) judgePeer(other stamp) verdict {
	switch {
	case s.marksDiffer(other):
	case s.timesDiffer(other):
		if s.timeThen.Before(other.Time) {
			return foreign
		}
		return outdated
	case other.Index <= s.Index:
		return included
	case !s.confirmed:
		return behind
	}
	if s.isOriginal(other) {
		return foreign
	}
	return outdated
}

// judgeHead judges the state from which a catalog was written. Its writer may be long gone, so it counts as a copy only
// if this node's history has removed it, or was running beside it. Otherwise users have relied on the writer in this
// node's absence.
func (s standpoint) judgeHead(other stamp) verdict {
	forked := other.Generation > s.Generation || s.marksDiffer(other) || s.timesDiffer(other)
	switch {
	case other.Generation < s.Generation: // the takeover compares such entries with the state
		return included
	case forked && slices.Contains(s.removed, other.Node):
		return foreign
	case other.Generation > s.Generation:
		if s.confirmed && other.Node != s.Node { // the rule for recoveries and restores applies when the nodes meet
			return foreign
		}
	case !s.marksDiffer(other) && s.timesDiffer(other):
		return outdated
	case (s.confirmed || s.marksDiffer(other)) && s.idledWhileBranching(other):
	default:
		if v := s.judgePeer(other); v != foreign {
			return v
		}
	}
	switch {
	case other.Generation == s.Generation && s.ranAt(other.Time):
		return foreign
	case !s.confirmed: // the node may be about to receive a recovery, the writer's removal, or entries from that time
		return behind
	case s.ranAt(other.Time):
		return foreign
	}
	return outdated
}

// marksDiffer reports whether different leaders have written the last entry that both states should have.
func (s stamp) marksDiffer(other stamp) bool {
	index := min(s.Index, other.Index)
	own, ownKnown := s.markOf(index)
	theirs, theirsKnown := other.markOf(index)
	return ownKnown && theirsKnown && !sameMark(own, theirs)
}

// timesDiffer detects a fork within one term, which arises when a leader resumes from saved memory. It also works below
// the cluster version that has marks.
func (s standpoint) timesDiffer(other stamp) bool {
	return !s.timeThen.IsZero() && !other.Time.IsZero() && !s.timeThen.Equal(other.Time)
}

// markOf returns the mark of the term that an entry belongs to. It is zero for an entry before the first mark.
func (s stamp) markOf(index uint64) (mark gallery.HistoryMark, known bool) {
	for _, m := range slices.Backward(s.Marks) {
		if m.Index < index {
			return m, true
		}
	}
	return mark, !s.Partial
}

func sameMark(a, b gallery.HistoryMark) bool { return a.Index == b.Index && a.Began.Equal(b.Began) }

// branches returns where each history has left the last term that both have. The mark of one that is still in that term
// has only an index. Both are zero if the stamps do not reach back to that term.
func (s stamp) branches(other stamp) (own, theirs gallery.HistoryMark) {
	for j, m := range slices.Backward(other.Marks) {
		if i := slices.IndexFunc(s.Marks, func(o gallery.HistoryMark) bool { return sameMark(m, o) }); i >= 0 {
			return s.markOrEnd(i + 1), other.markOrEnd(j + 1)
		}
	}
	if s.Partial || other.Partial {
		return own, theirs
	}
	return s.markOrEnd(0), other.markOrEnd(0)
}

func (s stamp) markOrEnd(i int) gallery.HistoryMark {
	if i < len(s.Marks) {
		return s.Marks[i]
	}
	return gallery.HistoryMark{Index: s.Index}
}

// shared returns an index up to which two different histories have the same entries.
func (s standpoint) shared(other stamp) uint64 {
	if !s.marksDiffer(other) && s.timesDiffer(other) {
		mark, _ := s.markOf(other.Index)
		return mark.Index
	}
	own, theirs := s.branches(other)
	return min(own.Index, theirs.Index)
}

// isOriginal reports whether the other history has started from earlier files of this one. If both continue from the
// same entry, the one that ran first is the original.
func (s standpoint) isOriginal(other stamp) bool {
	own, theirs := s.branches(other)
	switch {
	case theirs.Began.IsZero():
		return false
	case own.Index != theirs.Index:
		return own.Index > theirs.Index
	case other.Time.After(s.now.Add(maxSkew)): // this machine's clock has gone back with its files
		return false
	}
	return s.started.Before(theirs.Began) || !own.Began.IsZero() && own.Began.Before(theirs.Began)
}

// idledWhileBranching reports whether this history had a leader, and only wrote nothing, when the other one left it.
func (s standpoint) idledWhileBranching(other stamp) bool {
	own, theirs := s.branches(other)
	return own.Index == theirs.Index && s.uptime.cover(theirs.Began)
}

// maxSkew is how far another node's time may be ahead before this node distrusts its own clock.
const maxSkew = 30 * time.Second

// ranAt reports whether this process was running at a time, or a leader of its history was in office.
func (s standpoint) ranAt(t time.Time) bool {
	if s.started.Before(t) {
		return t.Before(s.now.Add(maxSkew))
	}
	return s.uptime.cover(t) || s.ledAt(t)
}

// quorumRanAt reports whether this node's cluster had a leader at a time of the system clock. The marks have cluster time,
// which can be wrong for hours, so they count only where the record of uptime does not reach.
func (s standpoint) quorumRanAt(t time.Time) bool {
	if s.uptime.reachBackTo(t) {
		return s.uptime.cover(t)
	}
	return !t.IsZero() && s.ledAt(t)
}

// ledAt reports whether one leader has written entries both before and after a time.
func (s stamp) ledAt(t time.Time) bool {
	between := func(m gallery.HistoryMark) bool { return m.Time.Before(t) && m.Began.After(t) }
	return !t.After(s.Time) && !slices.ContainsFunc(s.Marks, between)
}

// TimeUpTo returns a time at or before that of the cluster's state at an index. It is exact at the end of a term. ok is
// false unless the cluster has marks on both sides of the index.
func TimeUpTo(c *gallery.Cluster, index uint64) (t time.Time, ok bool) {
	mark, ok := stamp{Marks: c.Marks, Partial: true}.markOf(index + 1)
	return mark.Time, ok && c.Marks[len(c.Marks)-1].Index >= index
}
