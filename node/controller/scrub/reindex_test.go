package scrub

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/data/stores"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// forget has the log go on without one of its segments, as after an older backup.
func (r *rig) forget(s gallery.Segment) {
	r.t.Helper()
	claim := r.do(&command.RepositoryClaim{Repository: r.key, Node: node(1), Lease: lease}).Value.(*gallery.Repository).Claim.Epoch
	r.do(&command.RepositoryCompact{Repository: r.key, Epoch: r.row().Epoch, Claim: claim, Remove: []digest.Digest{s.ID}})
	r.do(&command.RepositoryRelease{Repository: r.key, Claim: claim})
}

// recovered has the cluster go on from the state that it has, as after a recovery, and the store be in service since.
func (r *rig) recovered() {
	r.t.Helper()
	r.do(&command.ClusterSetGeneration{Generation: 2})
	r.must(repository.WriteIdentity(r.t.Context(), r.store, repository.Identity{Cluster: string(cluster), Generation: 2, Region: "b", Store: string(store(2))}))
}

// write stores something under the claim of an upload that goes on, and lists it in a segment, together with what a live one lists.
func (r *rig) write(with *gallery.Segment) {
	r.t.Helper()
	ctx := r.t.Context()
	g := r.do(&command.UploadOpen{ID: id[gallery.UploadID](0x54, int(r.index)+100), Domain: r.key.Domain, Region: "b", Store: store(2), Node: node(1), Content: gallery.ContentDisk,
		Size: 1 << 20, Lease: lease, Life: time.Hour}).Value.(*command.UploadGranted)
	w, err := r.Repo.NewWriter(ctx, repository.WriterOptions{Epoch: g.Upload.Claim.Epoch, Pool: r.Packs, Encoder: r.Encoder})
	r.must(err)
	defer w.Close()
	node := fmt.Appendf(nil, "node %d", r.index)
	r.must(w.PutNode(ctx, digest.Of(node), node))
	_, err = w.Segment(ctx)
	r.must(err)
	if with == nil {
		return
	}
	v, err := r.Repo.Open(ctx, stores.Refs([]gallery.Segment{*with}))
	r.must(err)
	defer v.Close()
	_, _, err = w.Rewrite(ctx, v, []int{0}, nil)
	r.must(err)
}

// TestReindex: after a recovery nothing in a store is relied on before it was looked through. Then what is gone has left the index, and what the log had forgotten is in it.
func TestReindex(t *testing.T) {
	for name, tc := range map[string]struct {
		plant func(r *rig)
		whole bool // the copy can be read afterwards
	}{
		"nothing":                        {func(*rig) {}, true},
		"a segment that the log forgot":  {func(r *rig) { r.forget(r.row().Segments[0]) }, true},
		"one that lists what is gone":    {func(r *rig) { r.forget(r.row().Segments[0]); r.drop(r.keys("p/")[0]) }, false},
		"one that lists what is damaged": {func(r *rig) { r.forget(r.row().Segments[0]); r.flip(r.keys("p/")[0]) }, false},
		"one with what an open upload has stored": {func(r *rig) {
			old := r.row().Segments[0]
			r.write(&old)
			r.forget(old)
			r.drop(r.Repo.Keys.Segment(old.Epoch, old.ID))
		}, true},
		"packs that are gone": {func(r *rig) { r.drop(r.keys("p/")[0]) }, false},
		"a segment that is gone": {func(r *rig) {
			s := r.row().Segments[0]
			r.drop(r.Repo.Keys.Segment(s.Epoch, s.ID))
		}, true},
		"a collection that waits, no list": {func(r *rig) { r.drop(r.condemn()) }, true},
	} {
		for _, own := range []bool{true, false} { // by the region itself, and when an operator asks
			r := sound(t)
			chunks := r.chunks(1)
			tc.plant(r)
			r.recovered()
			if !r.row().Unsure {
				t.Fatalf("%s: the index is trusted", name)
			}
			c := r.checker(1)
			if own {
				c.o.Period = 0 // it looks all the same
				r.must(c.turn(t.Context(), r.key, slog.New(slog.DiscardHandler)))
			} else {
				_, _, err := r.check(c, v1.CheckRequest{Quick: true})
				r.must(err)
			}
			if r.row().Unsure || r.row().Claim != nil || c.o.Claims.Active() {
				t.Errorf("%s: afterwards the repository is %+v", name, r.row())
			}
			for _, s := range r.row().Segments {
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

// TestUnsure: a copy that is made before the store was looked through stores everything anew.
func TestUnsure(t *testing.T) {
	r := sound(t)
	chunks := r.chunks(1)
	if n := r.missing(chunks); n > 0 {
		t.Fatalf("%d chunks are missing", n)
	}
	r.recovered()
	if n := r.missing(chunks); n != len(chunks) {
		t.Errorf("%d of %d chunks would come", n, len(chunks))
	}
	if len(r.chunks(1)) != len(chunks) {
		t.Error("the copy cannot be read meanwhile")
	}
}

// TestWhatIsLostIsNotReliedOn: a pack that no disk needs is lost. A new copy of what lay in it must not take it for there.
func TestWhatIsLostIsNotReliedOn(t *testing.T) {
	r := newRig(t)
	r.publish(1, servetest.NewDisk(servetest.Random(t), 2<<20), false)
	chunks := r.chunks(1)
	r.do(&command.VersionDelete{Ref: gallery.VersionRef{ImageRef: gallery.ImageRef{GalleryRef: gallery.GalleryRef{Subscription: sub, Gallery: "g"}, Image: "i"}, Version: gallery.Version{Patch: 1}}})
	for _, key := range r.keys("p/") {
		r.drop(key)
	}
	found, _, err := r.check(r.checker(1), v1.CheckRequest{Quick: true, Repair: true})
	if err != nil || found["lost"] == 0 || r.missing(chunks) == 0 {
		t.Errorf("found %v, %v; a new copy would fetch %d of %d chunks", found, err, r.missing(chunks), len(chunks))
	}
}

// TestManySegmentsAreFound: uploads that came to nothing leave theirs, and so does all that was merged since. The log takes so many and no more.
func TestManySegmentsAreFound(t *testing.T) {
	r := sound(t)
	for range 2*learnAtOnce + 1 {
		r.write(nil)
	}
	r.recovered()
	before := len(r.row().Segments)
	r.must(r.checker(1).turn(t.Context(), r.key, slog.New(slog.DiscardHandler)))
	if got := len(r.row().Segments); r.row().Unsure || got != before+3 {
		t.Errorf("%d live segments, want %d: unsure %v", got, before+3, r.row().Unsure)
	}
}
