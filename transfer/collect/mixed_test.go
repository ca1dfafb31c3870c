package collect_test

import (
	"maps"
	"slices"
	"testing"

	"loggia/internal/digest"
	"loggia/testing/harness/scale"
	"loggia/transfer/pack"
	"loggia/transfer/serve/servetest"
)

// Disks with fills, holes, tiny tails and duplicates come and go, also during runs. No disk loses a chunk, even if the
// last run's packs are lost before its sweep.
func TestMixedHistories(t *testing.T) {
	random := servetest.Random(t)
	for range scale.Of(3, 60) {
		g := &mixedHistory{harness: newHarness(t, servetest.Memory())}
		g.rnd, g.space = random, unlimited
		g.growth = 0.1 * float64(random.IntN(2))
		for range 3 {
			g.changeAndCondemn()
			g.must(g.sweep())
			g.check()
		}
		g.purge = false
		for runs := 1; g.mustCollect().Written > 0; runs++ {
			if runs > 2*len(g.published) {
				t.Fatal("collections do not come to rest")
			}
		}

		lost := g.losePacksOf(g.changeAndCondemn())
		g.must(g.sweep())
		g.Damaged = lost // as a read or a scrub would report: the index still prefers some of them to an older copy
		g.check()
	}
}

type mixedHistory struct {
	*harness
	published []servetest.Disk
}

func (g *mixedHistory) names() []string { return slices.Sorted(maps.Keys(g.disks)) }

func (g *mixedHistory) publishNext() {
	d := servetest.Mixed(g.rnd, g.rnd.IntN(scale.Of(1<<20, 5<<19)))
	if n := len(g.published); n > 0 && g.rnd.IntN(5) > 0 {
		d = servetest.Remix(g.rnd, g.published[max(0, n-1-g.rnd.IntN(2)*g.rnd.IntN(5))], []int{0, 1, 2, 3, 60}[g.rnd.IntN(5)])
	}
	g.published = append(g.published, d)
	bases := g.names()
	g.publish(version(len(g.published)), d, bases[max(0, len(bases)-g.rnd.IntN(4)):]...)
}

// changeAndCondemn publishes and deletes disks, and performs a run up to its sweep. It returns the run's epoch.
func (g *mixedHistory) changeAndCondemn() uint64 {
	for range 1 + g.rnd.IntN(6) {
		g.publishNext()
	}
	for _, name := range g.names() {
		if len(g.disks) > 1 && g.rnd.IntN(5) < 2 {
			g.remove(name)
		}
	}
	g.current = g.names()[len(g.disks)-1:]
	g.purge = g.rnd.IntN(4) == 0

	r, w := g.begin()
	defer w.Close()
	defer r.Close()
	g.must(r.Survey(g.t.Context(), g.state()))
	c, err := r.Condemn(g.t.Context())
	g.must(err)
	for range g.rnd.IntN(2) * g.rnd.IntN(3) {
		g.publishNext()
		g.must(r.Renew(g.t.Context(), g.state()))
		c, err = r.Condemn(g.t.Context())
		g.must(err)
	}
	if !c.List.IsZero() {
		g.commit(c, w.Epoch())
	}
	return w.Epoch()
}

func (g *mixedHistory) losePacksOf(epoch uint64) (lost []digest.Digest) {
	keys, _ := g.keys()
	for _, key := range keys {
		o, err := g.Repo.Keys.Parse(key)
		g.must(err)
		if kind := pack.Kind(o.Kind); o.Epoch == epoch && (kind == pack.Data || kind == pack.Nodes) {
			g.must(g.Store.Delete(g.t.Context(), key))
			lost = append(lost, o.ID)
		}
	}
	return lost
}
