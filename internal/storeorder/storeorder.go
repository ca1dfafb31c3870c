// Package storeorder is the one order of preferences by which replicas, drains, spreads and uploads choose a store.
// Apply depends on its results, so a change needs a new cluster version.
package storeorder

import (
	"cmp"
	"slices"
)

// Sharing counts the other replicas of a disk that a replica would be lost together with.
type Sharing struct{ InStore, InZone int }

// Compare is negative if s separates the replicas better than other does.
func (s Sharing) Compare(other Sharing) int {
	return cmp.Or(s.InStore-other.InStore, s.InZone-other.InZone)
}

// Fit grades whether a store can take some data now. A higher grade is better.
type Fit int

const (
	Unhealthy Fit = iota
	TooLittleSpace
	TightSpace  // for the likely size, but a transfer may write more
	EnoughSpace // as far as the caller can tell
)

// Facts describe a store as the destination of one disk.
type Facts struct {
	Sharing   Sharing
	Fit       Fit
	Related   bool  // it has versions that the disk probably shares data with
	Nodes     int   // that serve it
	Free      int64 // usable bytes, if FreeKnown
	FreeKnown bool
}

// Best returns the stores that come first, in their given order. Each preference decides only among those that the
// earlier ones have left:
//
//  1. The fewest other replicas of the disk in the store, and then in its zone.
//  2. Healthy, and with space.
//  3. Has related data.
//  4. Served by the most nodes.
//  5. Not known to have less than half the free space of another, a margin that keeps the choice stable.
func Best[S any](stores []S, describe func(S) Facts) (best []S) {
	if len(stores) == 0 {
		return nil
	}
	facts := make([]Facts, len(stores))
	for i, s := range stores {
		facts[i] = describe(s)
	}
	first := slices.MinFunc(facts, func(a, b Facts) int { return cmp.Or(compare(a, b), cmp.Compare(b.free(), a.free())) })
	for i, f := range facts {
		if compare(f, first) == 0 && (!f.FreeKnown || f.free() >= first.free()/2) {
			best = append(best, stores[i])
		}
	}
	return best
}

// compare applies the first four preferences.
func compare(a, b Facts) int {
	return cmp.Or(a.Sharing.Compare(b.Sharing), cmp.Compare(b.Fit, a.Fit), trueFirst(a.Related, b.Related), b.Nodes-a.Nodes)
}

func (f Facts) free() int64 {
	if !f.FreeKnown {
		return 0
	}
	return max(0, f.Free)
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
