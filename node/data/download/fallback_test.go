package download

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
	"loggia/transfer/replicate"
	"loggia/transfer/repository"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
)

// corruptSource answers with well-formed frames of the wrong bytes.
type corruptSource struct{}

func (corruptSource) Name() string { return "corrupt" }

func (corruptSource) Fetch(_ context.Context, want []chunk.ID, fn func([]replicate.Arrived) error) ([]chunk.ID, error) {
	stored, _, err := frame.Encode(nil, []byte("wrong"), nil)
	return nil, errors.Join(err, fn([]replicate.Arrived{{Stored: stored, Refs: []chunk.Ref{{ID: want[0], Length: 5}}}}))
}

func TestRandomReadsFallBackToAGoodReplica(t *testing.T) {
	rnd := servetest.Random(t)
	region, want := servetest.New(t, servetest.Memory()), servetest.NewDisk(rnd, 3<<20)
	published := region.Publish(want, servetest.Params())
	view := region.View()
	options := serve.Options{Pool: view.Pool, Decoder: view.Decoder}
	sources := []replicate.Source{corruptSource{}, replicate.OneByOne(serve.Local{View: view, Options: options})}
	z := newZones(t, 0)
	t.Cleanup(func() { // a fetch outlives the read that started it, and uses the region's buffers
		for range cap(z.reader.fallbacks) {
			z.reader.fallbacks <- struct{}{}
		}
	})
	z.reader.o.Fallbacks = holders(sources)
	local := &replicaSet{reader: z.reader, disk: z.disk} // its stores hold other content
	root, err := manifest.Open(t.Context(), local, published.Root)
	if err != nil {
		t.Fatal(err)
	}
	d := &Disk{replicaSet: local, ctx: t.Context(), root: root}
	for range 20 {
		off, p := rnd.Int64N(d.Size()), bytes.Repeat([]byte{1}, rnd.IntN(1<<20))
		n, err := d.ReadAt(p, off)
		if n < len(p) && errors.Is(err, io.EOF) {
			err = nil
		}
		if err != nil || !bytes.Equal(p[:n], want[off:min(off+int64(len(p)), d.Size())]) {
			t.Fatalf("%d bytes at %d: read %d, %v", len(p), off, n, err)
		}
	}
	z.reader.o.Fallbacks = holders(sources[:1])
	if _, err := d.ReadAt(make([]byte, d.Size()), 0); !repository.Unreadable(err) {
		t.Errorf("without a good replica: %v", err)
	}
}

// holders are the fallbacks of every disk.
type holders []replicate.Source

func (h holders) Holders(*state.View, *gallery.Disk, gallery.ReplicaKey) []replicate.Source { return h }

func (h holders) Repairers(*state.View, *gallery.Disk) []replicate.Source { return h }
