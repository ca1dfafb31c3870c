package intake

import (
	"testing"

	"loggia/testing/harness/scale"
	"loggia/testing/harness/seeded"
	"loggia/transfer/publish"
)

func TestUsedShareDoesNotDependOnEarlierVersions(t *testing.T) {
	g, r := newRegion(t), seeded.Rand(t)
	// A frame's bytes are divided by the lengths of its chunks, which is exact only if they all compress equally well.
	d := make(disk, scale.Of(2<<20, 8<<20))
	for i := range d {
		d[i] = byte(r.IntN(16))
	}
	aged, _ := g.publish(d)
	for range 3 {
		d = changed(r, d, len(d)>>17)
		aged, _ = g.publish(d, aged.Root)
	}
	fresh, _ := newRegion(t).publish(d)
	if aged.Stored < fresh.Stored*5/4 || aged.Used < fresh.Used*99/100 || aged.Used > fresh.Used*101/100 {
		t.Errorf("the aged disk uses %d of %d bytes, and the fresh one %d of %d", aged.Used, aged.Stored, fresh.Used, fresh.Stored)
	}
}

func TestUsedShareIncludesAdoptedSpans(t *testing.T) {
	g, r := newRegion(t), seeded.Rand(t)
	one := scaledDisk(r, 2<<20, 8<<20)
	base, _ := g.publish(one)
	two := changed(r, one, 8)
	s := g.open(two, nil, base.Root)
	sent, err := publish.Run(t.Context(), &remote{s: s}, two, clientOptions())
	if err != nil {
		t.Fatal(err)
	}
	want, err := s.Commit(t.Context(), sent.Root) // the cluster never hears of it
	if err != nil {
		t.Fatal(err)
	}
	s.Close()
	if got := g.commit(g.open(two, []uint64{g.epoch}, base.Root), sent.Root); got.Used != want.Used {
		t.Errorf("the resumed upload uses %d bytes, want %d", got.Used, want.Used)
	}
}

// A client must not escape its quota by sending frames of which its disk needs little.
func TestUsedShareIncludesUnusedChunksOfTheUpload(t *testing.T) {
	g, r := newRegion(t), seeded.Rand(t)
	padded := scaledDisk(r, 1<<20, 1<<20)[:1<<20]
	d := make(disk, len(padded))
	copy(d, padded[:len(padded)/2])
	s := g.open(d, nil)
	var sent publish.Result
	for _, content := range []disk{padded, d} {
		var err error
		if sent, err = publish.Run(t.Context(), &remote{s: s}, content, clientOptions()); err != nil {
			t.Fatal(err)
		}
	}
	if got := g.commit(s, sent.Root); got.Used != min(got.New, got.Stored) {
		t.Errorf("the disk uses %d of %d bytes, and has added %d", got.Used, got.Stored, got.New)
	}
}
