package peer

import (
	"context"
	"io"
	"testing"

	"loggia/gallery"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/pace"
	"loggia/transfer/replicate"
	"loggia/transfer/wire"
)

// sharing is a Limiter that returns the same Sharers for every node.
type sharing struct{ Sharers }

func (s sharing) Begin(gallery.NodeID) (Sharers, func()) { return s.Sharers, func() {} }

func (sharing) Free(gallery.NodeID) bool { return false }

func (sharing) Arriving(_ context.Context, _ gallery.NodeID, _ FrameParams, body io.Reader) (io.Reader, func()) {
	return body, func() {}
}

// The priority class and the sender's part of the receiver's limits reach the sender's rate limiter.
func TestSenderReceivesClassAndShare(t *testing.T) {
	var heard FrameParams
	s := &service{asked: func(a FrameParams) { heard = a }, frames: func(context.Context, gallery.DiskID, []chunk.ID, bool, *wire.Writer) error { return nil }}
	c := serve(t, as(member, s))
	for _, want := range []FrameParams{
		{Disk: disk, Class: pace.Low, Sharers: Sharers{Part: 1, Nodes: 2, Share: 3, Serial: 4}},
		{Disk: disk, Class: pace.Normal, Sharers: Sharers{Part: 500, Nodes: 1}},
		{Disk: disk, Class: pace.Normal, Sharers: Sharers{Part: 500, Nodes: 1}, Measurement: true},
		{Disk: disk, Class: pace.High, Sharers: Sharers{Part: Whole, Nodes: maxNodes, Share: Millionths}},
	} {
		c.Limiter = sharing{want.Sharers}
		ctx := WithClass(t.Context(), func() pace.Class { return want.Class })
		if want.Measurement {
			ctx = WithMeasurement(ctx)
		}
		if _, err := c.Frames(ctx, member, disk, buffer.New(8<<20), []chunk.ID{{1}}, func([]replicate.Arrived) error { return nil }); err != nil {
			t.Fatal(err)
		}
		if heard != want {
			t.Errorf("the sender received %+v, want %+v", heard, want)
		}
	}
}
