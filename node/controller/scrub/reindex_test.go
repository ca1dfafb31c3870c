package scrub

import (
	"fmt"
	"log/slog"
	"testing"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/data/repair"
	"loggia/node/data/stores"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// forget removes a segment from the cluster state, as restoring an older backup would.
func (r *harness) forget(s gallery.Segment) {
	r.T.Helper()
	claim := r.Do(&command.RepositoryClaim{Repository: r.Key, Node: node(1), Lease: lease}).Value.(*gallery.Repository).Claim.Epoch
	r.Do(&command.RepositoryCompact{Repository: r.Key, Epoch: r.Row().Epoch, Claim: claim, Remove: []digest.Digest{s.ID}})
	r.Do(&command.RepositoryRelease{Repository: r.Key, Claim: claim})
}

// write stores a node under an open upload's lease and lists it in a segment. If with is set, it writes another segment
// that also lists the packs of with.
func (r *harness) write(with *gallery.Segment) {
	r.T.Helper()
	ctx := r.T.Context()
	g := r.OpenUpload("b", 1<<20)
	w, err := r.Repo.NewWriter(ctx, repository.WriterOptions{Epoch: g.Upload.Claim.Epoch, Pool: r.Packs, Encoder: r.Encoder})
	r.Must(err)
	defer w.Close()
	node := fmt.Appendf(nil, "node %d", r.Entries())
	r.Must(w.PutNode(ctx, digest.Of(node), node))
	_, err = w.Segment(ctx)
	r.Must(err)
	if with == nil {
		return
	}
	v, err := r.Repo.Open(ctx, stores.Refs([]gallery.Segment{*with}))
	r.Must(err)
	defer v.Close()
	_, _, err = w.Rewrite(ctx, v, []int{0}, nil)
	r.Must(err)
}

// After a recovery the index is untrusted until it is rebuilt. That removes missing packs and adds forgotten ones.
func TestReindex(t *testing.T) {
	for name, tc := range map[string]struct {
		plant func(r *harness)
		whole bool // the replica is readable afterwards
	}{
		"nothing":                       {func(*harness) {}, true},
		"a segment that the log forgot": {func(r *harness) { r.forget(r.Row().Segments[0]) }, true},
		"a forgotten segment lists a missing pack": {func(r *harness) { r.forget(r.Row().Segments[0]); r.drop(r.keys("p/")[0]) }, false},
		"a forgotten segment lists a damaged pack": {func(r *harness) { r.forget(r.Row().Segments[0]); r.Flip(r.keys("p/")[0]) }, false},
		"a segment of an open upload": {func(r *harness) {
			old := r.Row().Segments[0]
			r.write(&old)
			r.forget(old)
			r.drop(r.Repo.Keys.Segment(old.Epoch, old.ID))
		}, true},
		"packs that are gone": {func(r *harness) { r.drop(r.keys("p/")[0]) }, false},
		"a segment that is gone": {func(r *harness) {
			s := r.Row().Segments[0]
			r.drop(r.Repo.Keys.Segment(s.Epoch, s.ID))
		}, true},
		"a pending collection without its list": {func(r *harness) { r.drop(r.condemn()) }, true},
	} {
		for _, own := range []bool{true, false} { // scheduled, and requested by an operator
			r := sound(t)
			chunks := r.chunks(1)
			tc.plant(r)
			r.Recover()
			if !r.Row().Unsure {
				t.Fatalf("%s: the index is trusted", name)
			}
			c := r.checker(1)
			if own {
				c.o.Period = 0 // reindexing runs even with scrubs disabled
				r.Must(c.pass(t.Context(), r.Key, slog.New(slog.DiscardHandler)))
			} else {
				_, _, err := r.check(c, v1.CheckRequest{Quick: true})
				r.Must(err)
			}
			if r.Row().Unsure || r.Row().Claim != nil || c.o.Claims.Active() {
				t.Errorf("%s: afterwards the repository is %+v", name, r.Row())
			}
			for _, s := range r.Row().Segments {
				if !r.has(r.Repo.Keys.Segment(s.Epoch, s.ID)) {
					t.Errorf("%s: segment %s is not in the store", name, s.ID.Short())
				}
			}
			if n := r.missing(chunks); (n == 0) != tc.whole {
				t.Errorf("%s: %d of %d chunks are not there", name, n, len(chunks))
			}
		}
	}
}

// Until the reindex, a new replica stores all its chunks again.
func TestNoDeduplicationBeforeReindex(t *testing.T) {
	r := sound(t)
	chunks := r.chunks(1)
	if n := r.missing(chunks); n > 0 {
		t.Fatalf("%d chunks are missing", n)
	}
	r.Recover()
	if n := r.missing(chunks); n != len(chunks) {
		t.Errorf("%d of %d chunks would come", n, len(chunks))
	}
	if len(r.chunks(1)) != len(chunks) {
		t.Error("the copy cannot be read meanwhile")
	}
}

// A lost pack leaves the index even if no disk needs it, so that new replicas do not rely on it.
func TestLostGarbagePackLeavesIndex(t *testing.T) {
	r := newHarness(t)
	r.publish(1, servetest.NewDisk(servetest.Random(t), 2<<20), false)
	chunks := r.chunks(1)
	r.Remove(1)
	for _, key := range r.keys("p/") {
		r.drop(key)
	}
	found, _, err := r.check(r.checker(1), v1.CheckRequest{Quick: true, Repair: true})
	if err != nil || found["lost"] == 0 || r.missing(chunks) == 0 {
		t.Errorf("found %v, %v; a new copy would fetch %d of %d chunks", found, err, r.missing(chunks), len(chunks))
	}
}

// Abandoned uploads and merges leave many unknown segments. They are merged, because the state limits their number.
func TestUnknownSegmentsAreMerged(t *testing.T) {
	r := sound(t)
	for range 2*repair.MergeBatch + 1 {
		r.write(nil)
	}
	r.Recover()
	before := len(r.Row().Segments)
	r.Must(r.checker(1).pass(t.Context(), r.Key, slog.New(slog.DiscardHandler)))
	if got := len(r.Row().Segments); r.Row().Unsure || got != before+3 {
		t.Errorf("%d live segments, want %d: unsure %v", got, before+3, r.Row().Unsure)
	}
}

// TestReindexAfterMissingSegments covers a node that finds live segments gone at its start, without a recovery.
func TestReindexAfterMissingSegments(t *testing.T) {
	for _, packsGone := range []bool{false, true} {
		r := sound(t)
		chunks, live := r.chunks(1), r.Row().Segments[0] // the node's cache now has the segment
		r.drop(r.Repo.Keys.Segment(live.Epoch, live.ID))
		if packsGone {
			r.drop(r.keys("p/")[0])
		}
		r.Do(&command.RepositoryDoubt{Repository: r.Key})
		if n := r.missing(chunks); n != len(chunks) {
			t.Errorf("writers deduplicate against %d chunks before the reindex", len(chunks)-n)
		}

		clear(r.elsewhere)
		r.Must(r.checker(1).pass(t.Context(), r.Key, slog.New(slog.DiscardHandler)))
		if n := r.missing(chunks); r.Row().Unsure || (n > 0) != packsGone {
			t.Errorf("packs gone: %v; needs reindexing: %v; %d chunks are missing", packsGone, r.Row().Unsure, n)
		}
		for _, s := range r.Row().Segments {
			if !r.has(r.Repo.Keys.Segment(s.Epoch, s.ID)) {
				t.Errorf("live segment %s is not in the store", s.ID.Short())
			}
		}
	}
}

// The list may name any pack outside the index, so only those that a disk needs return to it.
func TestReindexWithAnUnreadableList(t *testing.T) {
	for _, needed := range []bool{false, true} {
		r := newHarness(t)
		r.publish(1, servetest.Solid(servetest.Random(t), 128<<10), false)
		key := r.keys("p/")[0]
		if !needed {
			r.Remove(1)
		}
		r.forget(r.Row().Segments[0])
		r.drop(r.condemn())
		r.Do(&command.RepositoryDoubt{Repository: r.Key})
		found, _, err := r.check(r.checker(1), v1.CheckRequest{Quick: true})
		if err != nil || r.Row().Unsure || r.listed(key) != needed {
			t.Errorf("needed: %v, indexed: %v; found %v, %v", needed, r.listed(key), found, err)
		}
	}
}

// A restored state may have a list that was swept long ago. The takeover needs the packs of the versions that followed.
func TestReindexFindsPacksThatAreNewerThanALostList(t *testing.T) {
	r := newHarness(t)
	r.drop(r.condemn())
	r.publish(1, servetest.Solid(servetest.Random(t), 128<<10), false)
	key := r.keys("p/")[0]
	r.Remove(1)
	r.forget(r.Row().Segments[0])
	r.Do(&command.RepositoryDoubt{Repository: r.Key})
	found, _, err := r.check(r.checker(1), v1.CheckRequest{Quick: true})
	if err != nil || r.Row().Condemned == nil || !r.listed(key) {
		t.Errorf("indexed: %v; list %v; found %v, %v", r.listed(key), r.Row().Condemned, found, err)
	}
}
