package publish

import (
	"context"
	"errors"
	"sync"
	"testing"

	"loggia/internal/digest"
	"loggia/testing/harness/seeded"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// slowRemote delays its response to Known until part of the disk has been read.
type slowRemote struct {
	*collector
	read <-chan struct{}
	fail error
}

func (d *slowRemote) Known(ctx context.Context, fn func(chunk.ID) error) error {
	select {
	case <-d.read:
	case <-ctx.Done():
		return ctx.Err()
	}
	if d.fail != nil {
		return d.fail
	}
	return d.collector.Known(ctx, fn)
}

// newSlowRemote wraps c, and sets up opts to release Known once the given number of bytes has been read.
func newSlowRemote(c *collector, opts *Options, least int64) *slowRemote {
	read := make(chan struct{})
	var once sync.Once
	opts.Progress = func(p Progress) {
		if p.BytesRead >= least {
			once.Do(func() { close(read) })
		}
	}
	return &slowRemote{collector: c, read: read}
}

// Chunks that are read before Known returns are deduplicated like all others.
func TestADiskIsReadEarly(t *testing.T) {
	r := seeded.Rand(t)
	disk := sparseDisk(r, 24<<20)
	all, opts := newCollector(), testOptions()
	first, err := Run(t.Context(), all, disk, opts)
	if err != nil {
		t.Fatal(err)
	}
	for _, early := range []int{1, 3, 100} {
		again := newCollector()
		known := map[chunk.ID]bool{}
		for id := range all.chunks {
			if r.IntN(2) == 0 {
				known[id] = true
				again.known = append(again.known, id)
			}
		}
		shape := manifest.Shape{Length: disk.Size(), Span: int64(opts.Params.Span)}
		wanted := map[chunk.ID]bool{}
		for span, node := range all.leaves {
			leaf, err := manifest.DecodeLeaf(node, opts.Params, shape.SpanLength(span))
			if err != nil {
				t.Fatal(err)
			}
			if r.IntN(4) == 0 {
				again.spans = append(again.spans, manifest.SpanRef{Span: span, ID: digest.Of(node), Sums: leaf.Sums()})
				continue
			}
			for _, e := range leaf.Entries {
				if !e.Hole() && !known[e.ID] {
					wanted[e.ID] = true
				}
			}
		}
		opts := testOptions()
		opts.Early = early
		res, err := Run(t.Context(), newSlowRemote(again, &opts, 1), disk, opts)
		if err != nil {
			t.Fatal(err)
		}
		if res.Root != first.Root || again.twice != 0 || len(again.chunks) != len(wanted) || len(again.leaves) != len(all.leaves)-len(again.spans) {
			t.Errorf("early %d: root %s, want %s; %d chunks, want %d, %d of them twice; %d leaves of %d, %d finished", early, res.Root.Short(), first.Root.Short(),
				len(again.chunks), len(wanted), again.twice, len(again.leaves), len(all.leaves), len(again.spans))
		}
		for id := range again.chunks {
			if !wanted[id] {
				t.Errorf("early %d: chunk %s was sent unnecessarily", early, id.Short())
			}
		}
	}
}

// An error from Known ends the run, however much has been read.
func TestKnownFailsDuringEarlyRead(t *testing.T) {
	opts := testOptions()
	opts.Early = 3
	remote := newSlowRemote(newCollector(), &opts, 1)
	remote.fail = errSend
	if _, err := Run(t.Context(), remote, sparseDisk(seeded.Rand(t), 24<<20), opts); !errors.Is(err, errSend) || remote.sent != 0 {
		t.Errorf("%v after %d batches", err, remote.sent)
	}
	assertReleased(t, opts.Pool)
}

// Data that was read early and has changed since is not sent.
func TestChangeAfterEarlyRead(t *testing.T) {
	opts := testOptions()
	opts.Early, opts.Workers = 100, 1
	disk := &changing{memory: sparseDisk(seeded.Rand(t), 24<<20)}
	disk.left.Store(24) // once after each span
	remote := newSlowRemote(newCollector(), &opts, disk.Size())
	if _, err := Run(t.Context(), remote, disk, opts); !errors.Is(err, errChanged) || remote.sent != 0 {
		t.Errorf("%v after %d batches", err, remote.sent)
	}
}
