package collect_test

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"

	"loggia/testing/harness/faults"
	"loggia/testing/harness/scale"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// publishTwice simulates two nodes that ingest the same disk concurrently, without seeing each other's index. It first
// publishes and deletes another disk. It returns the pack keys of the older and the newer writer.
func (g *harness) publishTwice(n int) (older, newer []string) {
	g.t.Helper()
	g.publish("gone", g.noise(1<<20))
	g.remove("gone")
	before := g.packs()
	d := g.noise(n)
	live := g.Live
	g.publish("one", d)
	older = without(g.packs(), before)
	one := g.Live[:len(g.Live)-len(live)]
	g.Live = live
	g.publish("two", d)
	g.Live = append(slices.Clone(g.Live[:len(g.Live)-len(live)]), append(slices.Clone(one), live...)...)
	return older, without(g.packs(), append(before, older...))
}

// packs returns the keys of the data packs.
func (g *harness) packs() []string {
	g.t.Helper()
	keys, _ := g.keys()
	return slices.DeleteFunc(keys, func(k string) bool { return !strings.HasPrefix(k, g.Repo.Keys.Prefix()+"p/") })
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(k string) bool { return slices.Contains(some, k) })
}

// flip changes a byte in the middle of an object.
func (g *harness) flip(key string) {
	g.t.Helper()
	g.flipAt(key, func(b []byte) int { return len(b) / 2 })
}

func (g *harness) flipAt(key string, offset func(object []byte) int) {
	g.t.Helper()
	body, err := g.Store.Get(g.t.Context(), key, 0, -1)
	g.must(err)
	defer body.Close()
	b, err := io.ReadAll(body)
	g.must(err)
	b = bytes.Clone(b)
	b[offset(b)] ^= 1
	g.must(g.Store.Put(g.t.Context(), key, b))
}

// drop removes a pack from the live segments. With salvage, it first saves the intact chunks, as a repair does.
func (g *harness) drop(key string, salvage bool) {
	g.t.Helper()
	ctx, v, w := g.t.Context(), g.View(), g.Writer(nil)
	stays := func(p index.Pack) bool { return g.Repo.Keys.Pack(p.Kind, p.Epoch, p.ID) != key }
	framer := repository.Framer{Writer: w, Encoder: g.Encoder}
	g.must(v.Packs(func(_ int, p index.Pack, dir *pack.Directory) error {
		if stays(p) || !salvage {
			return nil
		}
		return g.Repo.Salvage(ctx, p, dir, func(chunk.ID) (bool, error) { return true, nil },
			func(id chunk.ID, data []byte) error { return framer.Add(ctx, p.Kind, id, data) })
	}))
	g.must(framer.Flush(ctx))
	_, err := w.Segment(ctx)
	g.must(err)
	var all []int
	for i := range v.Refs() {
		all = append(all, i)
	}
	add, _, err := w.Rewrite(ctx, v, all, stays)
	g.must(err)
	g.must(w.Close())
	g.Live = add
}

// A dead pack is kept while it duplicates chunks of a damaged live pack. All other garbage is collected.
func TestKeepsIntactDuplicate(t *testing.T) {
	for name, compact := range map[string]bool{"compacting": true, "not compacting": false} {
		t.Run(name, func(t *testing.T) {
			g := newHarness(t, servetest.Memory())
			g.compact = compact
			older, newer := g.publishTwice(scale.Of(9<<20, 20<<20))
			if len(older) < 2 || len(newer) < 2 {
				t.Fatalf("%d and %d packs", len(older), len(newer))
			}
			bad := newer[0]
			g.flip(bad)
			r := g.mustCollect()
			left := g.packs()
			kept := len(older) - len(without(older, left))
			if len(r.Damaged) != 1 || g.Repo.Keys.Pack(r.Damaged[0].Kind, r.Damaged[0].Epoch, r.Damaged[0].ID) != bad {
				t.Errorf("damaged: %+v, want %s", r.Damaged, bad)
			}
			if kept == 0 || len(left) != len(newer)+kept {
				t.Errorf("%d packs are left, %d of %d older ones and %d newer ones", len(left), kept, len(older), len(newer))
			}
			g.drop(bad, true)
			g.check()
			g.mustCollect()
			g.check()
		})
	}
}

// A run does not verify frames again after Renew, and deletes the duplicates of intact packs.
func TestDuplicatesAreVerifiedOnce(t *testing.T) {
	f := faults.New(servetest.Memory())
	g := newHarness(t, f)
	g.compact = false
	older, _ := g.publishTwice(scale.Of(2<<20, 12<<20))
	r, w := g.begin()
	defer w.Close()
	defer r.Close()
	g.must(r.Survey(t.Context(), g.state()))
	surveyed := f.Calls(faults.Get)
	_, err := r.Condemn(t.Context())
	g.must(err)
	first := f.Calls(faults.Get) - surveyed
	g.must(r.Renew(t.Context(), g.state())) // something was completed meanwhile
	renewed := f.Calls(faults.Get)
	c, err := r.Condemn(t.Context())
	g.must(err)
	if again := f.Calls(faults.Get) - renewed; first == 0 || again != 0 {
		t.Errorf("%d requests, then %d", first, again)
	}
	g.commit(c, w.Epoch())
	g.must(g.sweep())
	if left := without(older, g.packs()); len(left) != len(older) {
		t.Errorf("of %d dead packs, only %d were deleted", len(older), len(left))
	}
	g.check()
}
