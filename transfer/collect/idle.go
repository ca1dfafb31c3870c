package collect

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"slices"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/repository"
)

// Idle identifies the input of a run that found nothing to do. Another run on the same input would find the same, apart
// from corruption, which a scrub finds.
type Idle struct {
	Report  Report
	state   digest.Digest
	objects listingSum
}

// Idle returns nil unless the run has found neither garbage nor damage, and has nothing to compact. Call it after Condemn.
// If Report.SpaceWanted is set, the result holds only while the store has less spare space than that.
func (r *Run) Idle() *Idle {
	if r.objects == nil || r.report.More || !r.Compact || max(r.report.Next, r.Resume) > 0 {
		return nil
	}
	garbage := len(r.assigned.dead) + len(r.orphans) + len(r.alien) + len(r.report.Spared)
	damage := len(r.broken) + len(r.first.Damaged) + len(r.first.Sought)
	if garbage+damage > 0 || r.report.Compacted+r.report.Defragmented > 0 || r.report.Obstacle == Unreadable {
		return nil
	}
	return &Idle{r.report, stateDigest(r.first), *r.objects}
}

// Unchanged reports whether a run would have the same input. It lists the store if s is the same.
func (i *Idle) Unchanged(ctx context.Context, repo *repository.Repository, s State) (bool, error) {
	if stateDigest(s) != i.state {
		return false, nil
	}
	var objects listingSum
	err := repo.Store.List(ctx, repo.Keys.Prefix(), "", func(info blobstore.Info) error {
		objects.add(info)
		return nil
	})
	if err != nil {
		return false, stop(ErrListing, "%w", err)
	}
	return objects == i.objects, nil
}

// stateDigest covers all of a state except for what every lease changes.
func stateDigest(s State) digest.Digest {
	s.Index = 0
	s.Leases, s.LeasesSince = nil, 0
	s.Open = slices.Sorted(slices.Values(s.Open))
	h := sha256.New()
	fmt.Fprintf(h, "%#v", s)
	return digest.Digest(h.Sum(nil))
}

// listingSum identifies the keys and sizes of a listing, in any order.
type listingSum struct {
	count int64
	sum   digest.Digest
}

func (l *listingSum) add(i blobstore.Info) {
	one := digest.Of(fmt.Append(nil, i.Size, " ", i.Key))
	subtle.XORBytes(l.sum[:], l.sum[:], one[:])
	l.count++
}
