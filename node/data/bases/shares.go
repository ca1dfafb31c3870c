package bases

import (
	"context"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/api/sample"
	"loggia/gallery"
)

const (
	// An upload gets up to maxSimilar further bases. Each must add 1 in minShare of the sample, because the client has to
	// download the ids of its chunks.
	maxSimilar = 2
	minShare   = 8

	// A base only saves bytes, so a manifest that cannot be read within compareTimeout counts as sharing nothing.
	compareTimeout = 5 * time.Second
	parallelReads  = 6
	maxDisks       = 4 // that are compared, of one version
)

// Manifests finds the points of a sample in a disk, like sample.Sample.FoundIn.
type Manifests interface {
	Find(ctx context.Context, s sample.Sample, in *gallery.Disk) (map[uint64]bool, error)
}

// ForUpload returns the bases by number, followed by those that have much of what these lack.
func (c Choice) ForUpload(ctx context.Context, m Manifests, s sample.Sample) []Base {
	chosen := c.ByNumber()
	if len(s) == 0 {
		return chosen
	}
	rest := besides(chosen, append(c.Siblings(maxSiblings), c.others()...))
	if len(rest) == 0 {
		return chosen
	}

	enough := (len(s) + minShare - 1) / minShare
	for _, found := range shares(ctx, m, s, chosen) {
		s = without(s, found)
	}
	if len(s) < enough {
		return chosen
	}
	found := shares(ctx, m, s, rest)
	for range maxSimilar {
		best, left := 0, s
		for i := range rest {
			if lacking := without(s, found[i]); len(lacking) < len(left) {
				best, left = i, lacking
			}
		}
		if len(s)-len(left) < enough {
			break
		}
		chosen, s = append(chosen, rest[best]), left
	}
	return chosen
}

// HasAlternative reports whether ForDeltas has another candidate than the first sibling.
func (c Choice) HasAlternative() bool { return len(c.Siblings(2)) == 2 }

// ForDeltas returns the one base of a replication's deltas, or nil. The sample holds the chunks next to the missing ones.
// The first sibling may resemble the new disk without sharing a chunk, so another base must have twice as much.
//
// Only siblings count. A replication has no caller whose rights could be checked, and the size of its deltas would tell
// a publisher how closely a disk resembles one of another definition.
func (c Choice) ForDeltas(ctx context.Context, m Manifests, s sample.Sample) (best *gallery.Disk) {
	first := c.Siblings(1)
	toBeat := len(s) / minShare
	for i, found := range shares(ctx, m, s, first) {
		best = first[i].Disks[0]
		toBeat = max(toBeat, 2*(len(s)-len(without(s, found))))
	}
	if toBeat >= len(s) {
		return best
	}
	rest := besides(first, c.Siblings(maxSiblings))
	for i, found := range shares(ctx, m, s, rest) {
		if n := len(s) - len(without(s, found)); n > toBeat {
			best, toBeat = rest[i].Disks[0], n
		}
	}
	return best
}

// besides returns the candidates that are not chosen yet.
func besides(chosen, candidates []Base) []Base {
	all := slices.Clone(chosen)
	for _, b := range candidates {
		all = appendNew(all, b)
	}
	return all[len(chosen):]
}

func without(s sample.Sample, found map[uint64]bool) sample.Sample {
	return slices.DeleteFunc(slices.Clone(s), func(p sample.Point) bool { return found[p.Prefix] })
}

// shares returns what each base has of a sample.
func shares(ctx context.Context, m Manifests, s sample.Sample, list []Base) []map[uint64]bool {
	out := make([]map[uint64]bool, len(list))
	if len(s) == 0 {
		return out
	}
	ctx, cancel := context.WithTimeout(ctx, compareTimeout)
	defer cancel()
	var readers errgroup.Group
	readers.SetLimit(parallelReads)
	for i, b := range list {
		out[i] = map[uint64]bool{}
		readers.Go(func() error {
			for _, disk := range b.Disks[:min(len(b.Disks), maxDisks)] {
				found, err := m.Find(ctx, s, disk)
				if err != nil {
					return err
				}
				maps.Copy(out[i], found)
			}
			return nil
		})
	}
	_ = readers.Wait() // see compareTimeout
	return out
}
