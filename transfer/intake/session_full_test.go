//go:build full

package intake

import (
	"context"
	"testing"

	"loggia/testing/harness/seeded"
	"loggia/transfer/publish"
)

// A publish is interrupted at random points, and its session is abandoned each time. The successors resend little data
// and commit the same root.
func TestResumeAfterCrashes(t *testing.T) {
	r := seeded.Rand(t)
	d := randomDisk(r, 160<<20)
	whole, plain := newRegion(t).publish(d)
	g := newRegion(t)
	var epochs []uint64
	var sent int64
	crashes := 0
	for ; crashes < 4; crashes++ {
		s := g.open(d, epochs)
		epochs = append(epochs, s.Epoch)
		stored, root, err := crash(g, s, d, 5+r.IntN(25))
		sent += stored
		if err == nil {
			g.check(g.commit(s, root), d)
			break
		}
		s.Close()
	}
	if crashes == 4 {
		s := g.open(d, epochs)
		rem := &remote{s: s}
		res, err := publish.Run(context.Background(), rem, d, clientOptions())
		if err != nil {
			t.Fatal(err)
		}
		sent += rem.stored
		got := g.commit(s, res.Root)
		if got.Root != whole.Root {
			t.Errorf("root %s, want %s", got.Root.Short(), whole.Root.Short())
		}
		g.check(got, d)
	}
	again := sent - plain.SentStored
	t.Logf("%d crashes, %d MiB sent, %d MiB of them again", crashes, sent>>20, again>>20)
	// Frames are regrouped around known chunks, so allow a few extra bytes.
	if most := int64(crashes)*64<<20 + plain.SentStored/100; again > most {
		t.Errorf("sent %d bytes again, want at most %d", again, most)
	}
}
