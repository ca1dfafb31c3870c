package replicate

import (
	"math/rand/v2"
	"testing"

	"loggia/testing/harness/scale"
	"loggia/testing/harness/seeded"
	"loggia/transfer/intake"
	"loggia/transfer/serve/servetest"
)

// fixture has one region with two versions of a disk, and one empty region.
type fixture struct {
	seed     uint64
	r        *rand.Rand
	from, to *servetest.Region
	d1, d2   servetest.Disk // read-only, because tests share them
	v1, v2   intake.Result
}

// published holds one unused fixture of each size. It needs no lock, because no test of this package is parallel.
var published = map[int]*fixture{}

// smallSize is the size of a quick disk with at least 10 frames in at least 6 spans.
const smallSize = 8 << 20

// smallFixture is for tests that need no long run. It has the given size only in the full tests.
func smallFixture(t testing.TB, size int) *fixture {
	t.Helper()
	return shared(t, smallSize, func(r *rand.Rand) servetest.Disk { return servetest.Scaled(r, smallSize, size) })
}

// newFixture returns a fixture of the given size, which is larger than smallSize.
func newFixture(t testing.TB, size int) *fixture {
	t.Helper()
	return shared(t, size, randomDisk(size))
}

func randomDisk(size int) func(*rand.Rand) servetest.Disk {
	return func(r *rand.Rand) servetest.Disk { return servetest.NewDisk(r, size) }
}

// shared returns a fixture with regions of its own. Publishing costs more than replicating, so the quick tests publish
// each size once and copy the result.
func shared(t testing.TB, size int, disk func(*rand.Rand) servetest.Disk) *fixture {
	t.Helper()
	if scale.Full {
		return freshFixture(t, disk)
	}
	if published[size] == nil {
		w := freshFixture(t, disk)
		w.from = w.from.Copy(t) // drops the buffers that publishing has left in the pools
		published[size] = w
	}
	w := *published[size]
	t.Logf("LOGGIA_SEED=%d", w.seed)
	w.r = rand.New(rand.NewPCG(w.seed, 2))
	w.from = w.from.Copy(t)
	w.to = servetest.New(t, servetest.Memory())
	return &w
}

// freshFixture returns a fixture with disks that no other fixture has.
func freshFixture(t testing.TB, disk func(*rand.Rand) servetest.Disk) *fixture {
	t.Helper()
	w := &fixture{seed: seeded.Seed(t), from: servetest.New(t, servetest.Memory()), to: servetest.New(t, servetest.Memory())}
	w.r = rand.New(rand.NewPCG(w.seed, 1))
	w.d1 = disk(w.r)
	w.v1 = w.from.Publish(w.d1, servetest.Params())
	w.d2 = servetest.Change(w.r, w.d1, 10)
	w.v2 = w.from.Publish(w.d2, servetest.Params(), w.v1.Root)
	return w
}
