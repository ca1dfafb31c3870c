package intake

import (
	"context"
	"testing"

	"loggia/testing/harness/seeded"
	"loggia/transfer/publish"
)

// If a base version is deleted and collected while an upload is interrupted, the spans that used its chunks are sent
// again.
func TestBaseDeletedDuringInterruption(t *testing.T) {
	g, r := newRegion(t), seeded.Rand(t)
	one := denseStart(r, 4<<20)
	base, _ := g.publish(one)
	two := changed(r, one, 1)
	s := g.open(two, nil, base.Root)
	epoch := g.epoch
	if _, err := publish.Run(context.Background(), &remote{s: s}, two, clientOptions()); err != nil {
		t.Fatal(err)
	}
	if err := s.checkpointIfDue(context.Background(), 1); err != nil {
		t.Fatal(err)
	}
	s.Close()
	g.live = nil // the base is gone
	s = g.open(two, []uint64{epoch})
	sent, err := publish.Run(context.Background(), &remote{s: s}, two, clientOptions())
	if err != nil {
		t.Fatal(err)
	}
	g.check(g.commit(s, sent.Root), two)
}
