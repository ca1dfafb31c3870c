//go:build full

package collect_test

import (
	"testing"

	"loggia/transfer/serve/servetest"
)

func TestNightly(t *testing.T) {
	g := newHarness(t, servetest.Memory())
	const retention, nights = 4, 16
	d := servetest.NewDisk(g.rnd, 16<<20)
	g.publish(version(0), d)
	for n := 1; n < nights; n++ {
		d = servetest.Change(g.rnd, d, 40)
		g.publish(version(n), d, version(n-1))
		if n >= retention {
			g.remove(version(n - retention))
		}
		r := g.mustCollect()
		_, bytes := g.keys()
		t.Logf("night %d: %d bytes, live %d, compacted %d, garbage %d", n, bytes, r.Live, r.Compacted, r.GarbageBytes)
	}
	g.check()
	_, bytes := g.keys()
	if fresh := g.fresh(); float64(bytes) > 1.3*float64(fresh) {
		t.Errorf("%d bytes, a fresh store has %d", bytes, fresh)
	}
}
