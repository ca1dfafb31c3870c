package collect_test

import (
	"fmt"
	"testing"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/pack"
	"loggia/transfer/serve/servetest"
)

// crashes interrupts collections at every 7th write.
func crashes(t *testing.T, fresh func() blobstore.Store) {
	for n := int64(0); crashAfter(t, fresh(), n); n += 7 {
	}
}

// perPage is how many objects S3 lists at once.
const perPage = 1000

// pages checks that exactly the garbage is deleted when the listing has several pages, with garbage before, between and
// after the live objects.
func pages(t *testing.T, s blobstore.Store) {
	g := newHarness(t, s)
	g.series(2, 4<<20)
	live, _ := g.keys()
	const more = perPage + perPage/10
	for i := range more {
		kind := []pack.Kind{pack.Data, pack.Nodes}[i%2]
		g.must(s.Put(t.Context(), g.Repo.Keys.Pack(kind, uint64(1+i%int(g.Epoch)), digest.Of(fmt.Append(nil, i))), []byte("x")))
	}
	r := g.mustCollect()
	left, _ := g.keys()
	if r.Garbage < more || len(left) > len(live) {
		t.Errorf("%d keys of %d live ones are left; %+v", len(left), len(live), r)
	}
	g.check()
	g.clean()
}

// TestPages runs pages against the memory store.
func TestPages(t *testing.T) { pages(t, servetest.Memory()) }
