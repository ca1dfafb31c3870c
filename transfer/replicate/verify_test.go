package replicate

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/pack"
	"loggia/transfer/serve/servetest"
)

// countingDecoder counts the frames that it decompresses.
type countingDecoder struct {
	frame.Decompressor
	n atomic.Int64
}

func (c *countingDecoder) Decompress(dst, src []byte) ([]byte, error) {
	c.n.Add(1)
	return c.Decompressor.Decompress(dst, src)
}

// frameCounter counts the frames that are added to a target.
type frameCounter struct {
	Target
	nodes, data atomic.Int64
}

func (c *frameCounter) Add(ctx context.Context, kind pack.Kind, lane uint64, stored []byte, id digest.Digest, plain uint32, refs []chunk.Ref) error {
	if kind == pack.Data {
		c.data.Add(1)
	} else {
		c.nodes.Add(1)
	}
	return c.Target.Add(ctx, kind, lane, stored, id, plain, refs)
}

// Frames in the committed table are verified by id. Only tree nodes need to be decompressed.
func TestFramesInTableAreNotDecompressed(t *testing.T) {
	disk := servetest.NewDisk(servetest.Random(t), 16<<20)
	for i := range disk {
		if i%8 > 0 {
			disk[i] = 'x' // make every frame compressible
		}
	}
	from, to := servetest.New(t, servetest.Memory()), servetest.New(t, servetest.Memory())
	d, v := from.Publish(disk, servetest.Params()), to.View()
	out := to.Writer(v)
	defer out.Close()
	o := optionsFor(t, to, d, &progressChecker{t: t}, newRegionSource("a", from, to))
	dec, target := &countingDecoder{Decompressor: o.Decoder}, &frameCounter{Target: NewTarget(v, out)}
	o.Decoder = dec
	if err := Run(t.Context(), target, o); err != nil {
		t.Fatal(err)
	}
	if unpacked, nodes, data := dec.n.Load(), target.nodes.Load(), target.data.Load(); data == 0 || unpacked > nodes {
		t.Errorf("%d frames were decompressed; %d node frames and %d data frames arrived", unpacked, nodes, data)
	}
}

// acceptAllSink wants every chunk.
type acceptAllSink struct{ kept [][]chunk.Ref }

func (e *acceptAllSink) wants([]chunk.Ref) bool { return true }

func (e *acceptAllSink) keep(refs []chunk.Ref, _ int, _ func(uint64) error) error {
	e.kept = append(e.kept, refs)
	return nil
}

// If a frame is in the table but arrives with different chunk boundaries, each chunk is verified.
func TestListedFrameWithDifferentChunks(t *testing.T) {
	to := servetest.New(t, servetest.Memory())
	plain := servetest.NewDisk(servetest.Random(t), 3000)
	cut := func(at int) []chunk.Ref {
		return []chunk.Ref{{ID: digest.Of(plain[:at]), Length: uint32(at)}, {ID: digest.Of(plain[at:]), Length: uint32(len(plain) - at)}}
	}
	stored, _, err := frame.Encode(nil, plain, to.Encoder)
	if err != nil {
		t.Fatal(err)
	}
	r, release, err := begin(t.Context(), nil, Options{Sources: []Source{nil}, Pool: to.Scratch, Decoder: to.Decoder, Progress: func(Progress) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	corrupt := cut(2000)
	corrupt[1].ID = digest.Of([]byte("something else"))
	for name, c := range map[string]struct {
		refs []chunk.Ref
		want error
	}{"as listed": {cut(1000), nil}, "cut in another way": {cut(2000), nil}, "a lie": {corrupt, ErrCorrupt}} {
		all := &acceptAllSink{}
		err := r.admit(t.Context(), nil, frame.ID(stored), Arrived{Stored: stored, Refs: c.refs}, delivery{kind: pack.Data, sink: all, known: trustedFrames{frame.ID(stored): cut(1000)}})
		if !errors.Is(err, c.want) || err == nil && (len(all.kept) != 1 || !slices.Equal(all.kept[0], c.refs)) {
			t.Errorf("%s: %v, kept %v", name, err, all.kept)
		}
	}
}
