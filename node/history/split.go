package history

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"loggia/gallery"
	"loggia/internal/printable"
)

const (
	// rivalLifetime is how long the other side of a split is reported after its last response.
	rivalLifetime = 3 * contactInterval
	// searchTime is how long a recovered or restored cluster dials the nodes that it has replaced. After that, it relies on
	// being dialed.
	searchTime = 24 * time.Hour
)

// rival is a node of an earlier generation whose cluster still runs.
type rival struct {
	assessment
	Address string `json:"address"`
	seen    time.Time
}

// Split describes a recovered or restored cluster that runs beside the one that it was meant to replace.
type Split struct {
	Restored bool   // and not recovered
	Detail   string // what differs
	Advice   string // how to end one side
}

// learnOfOriginal acts on the response of a node with an earlier generation.
func (g *Guard) learnOfOriginal(address string, r response, own *successor) {
	found := rival{Address: address, seen: time.Now()}
	if r.Assessment != nil {
		found.assessment = *r.Assessment
	} else { // release 0.9.0 has only its marks, and the term of a leader lasts until now
		r.State.Time = g.o.Now()
		found.Ran = r.State.ledAt(own.Time)
		found.Continues = found.Ran
		found.Changes.Incomplete = true
	}
	// A node without a leader is a survivor, unless the original is known to continue. Then it may just have restarted.
	splitKnown := g.originalContinues()
	g.mu.Lock()
	delete(g.rivals, address)
	if r.Leader || found.Continues && splitKnown {
		g.rivals[address] = found
	}
	g.mu.Unlock()

	if r.Leader && found.Ran && own.NonVoter {
		g.changeRecord(func(record *recoveryRecord) bool {
			first := record.HeldBy == nil
			record.HeldBy = &found
			return first
		})
	}
}

// forgetSilentLocked ends the splits whose other side no longer responds, and returns the addresses of the remaining ones.
func (g *Guard) forgetSilentLocked() []string {
	maps.DeleteFunc(g.rivals, func(_ string, r rival) bool { return time.Since(r.seen) > rivalLifetime })
	addresses := slices.Collect(maps.Keys(g.rivals))
	for from, e := range g.evidence {
		switch {
		case g.judgeLocked(e, false) != beside:
		case time.Since(e.seen) > rivalLifetime:
			delete(g.evidence, from)
		default:
			addresses = append(addresses, e.name)
		}
	}
	return addresses
}

// formerAddresses returns some addresses at which the cluster that this one has replaced may still run.
func (g *Guard) formerAddresses() []string {
	v := g.o.State.View()
	own := g.recordOf(g.generation())
	addresses := slices.Clone(own.Former)
	if own.Generation == g.o.RestoredAt {
		addresses = slices.Clone(g.o.Former)
	}
	return pick(slices.DeleteFunc(addresses, func(a string) bool { return a == g.o.Address || hasAddress(v, a) }))
}

// searching reports whether the last recovery or restore is recent.
func (g *Guard) searching() bool {
	c := g.o.State.View().Cluster()
	if c == nil || c.Recovered.IsZero() {
		return false
	}
	return g.o.Now().Sub(g.resumedAt(c)) < searchTime
}

// originalContinues reports whether the original cluster runs, and does not give way.
func (g *Guard) originalContinues() bool {
	if g.recordOf(g.generation()).HeldBy != nil {
		return true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(g.rivals)), func(r rival) bool { return r.Continues })
}

// HeldBySplit reports whether the node holds its requests because it belongs to a recovered non-voter's cluster, and is
// neither stopped nor removed.
func (g *Guard) HeldBySplit() bool {
	level, _ := g.hold()
	return level == refusing && g.recordOf(g.generation()).HeldBy != nil
}

// Split returns the second cluster that this node knows of, or nil.
func (g *Guard) Split() *Split {
	v := g.o.State.View()
	record := g.recordOf(g.generation())
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, from := range slices.SortedFunc(maps.Keys(g.evidence), source.compare) {
		if e := g.evidence[from]; g.judgeLocked(e, false) == beside {
			return describeSplit(e.successor, e.assessment, "at "+e.name, "here")
		}
	}
	other := record.HeldBy
	for _, address := range slices.Sorted(maps.Keys(g.rivals)) {
		if r := g.rivals[address]; r.Continues || other == nil {
			other = &r
		}
	}
	if other == nil {
		return nil
	}
	own := g.successorOf(v)
	if own == nil {
		return nil
	}
	if own.Node == "" && own.Generation != g.o.RestoredAt { // an earlier release has recovered it
		own.Node = g.o.Self
	}
	split := describeSplit(own, other.assessment, "here", "at "+other.Address)
	if record.HeldBy != nil {
		split.Detail += ". The recovered node had no vote, so its cluster holds downloads and writes"
	}
	return split
}

func describeSplit(s *successor, a assessment, successorPlace, originalPlace string) *Split {
	split := &Split{Restored: s.Node == ""}
	kind := "recovered"
	split.Advice = recoveredAdvice(s.Node, s.NonVoter && a.Ran)
	if split.Restored {
		kind = "restored"
		split.Advice = "If it is a drill, stop the restored cluster when you are done. If it replaces the original, stop all nodes " +
			"of the original and move their data directories away."
	}
	split.Detail = fmt.Sprintf("two clusters run: the original (%s), and one that was %s at %s (%s). ",
		originalPlace, kind, printable.Time(s.Time), successorPlace)
	split.Detail += fmt.Sprintf("Changes that only the original has: %v. Changes that only the %s one has: %v", a.Changes, kind, s.Changes)
	return split
}

// recoveredAdvice names a second recovery only for a cluster that holds its requests. Any other needs none, and may have
// a quorum, beside which the command refuses.
func recoveredAdvice(recovered gallery.NodeID, held bool) string {
	advice := fmt.Sprintf("To keep the original, stop the recovered cluster's nodes. On the original, remove them (loggia members "+
		"remove %s) and their stores, and join them again with empty data directories and stores. To keep the recovered one, stop "+
		"the original's nodes, and move their data directories away.", recovered)
	if held {
		advice += " Then stop the recovered nodes too, run loggia operator recover --hold-downloads --yes on the same node as " +
			"before, and start them."
	}
	return advice
}

func (r *rival) holdReason() error {
	return fmt.Errorf("this node holds downloads and writes, because its cluster was recovered from a non-voter while the original "+
		"quorum was running, as the node at %s has confirmed. `loggia status` says how to end one of the two clusters", r.Address)
}
