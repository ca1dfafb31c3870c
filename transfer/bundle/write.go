package bundle

import (
	"bufio"
	"context"
	"crypto/sha256"
	"io"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/delta"
	"loggia/transfer/frame"
	"loggia/transfer/manifest"
	"loggia/transfer/wire"
)

const (
	recordPlain  = 512 << 10 // bytes of chunks in one frame or delta
	batchRecords = 16        // records whose chunks are fetched with one request
	writeWorkers = 3         // each holds up to 30 MiB
)

// Input is a disk to write. Data that Base has is left out, and the rest is compressed against it. Base may be nil.
type Input struct{ Disk, Base *Source }

// Progress is passed to Write's callback after each batch of records.
type Progress struct {
	Done, Total int64 // bytes of the disks, without holes
	Written     int64 // bytes of the bundle
}

// Write writes a bundle and returns its size. The bytes depend only on the description and the content of the inputs.
// progress may be nil.
func Write(ctx context.Context, w io.Writer, description []byte, inputs []Input, progress func(Progress)) (int64, error) {
	header, err := encodeHeader(len(inputs), description)
	if err != nil {
		return 0, err
	}

	compressor, err := codec.NewEncoder(writeWorkers, recordPlain)
	if err != nil {
		return 0, err
	}
	defer compressor.Close()

	sum := sha256.New()
	buffered := bufio.NewWriterSize(w, 256<<10)
	out := &writer{to: io.MultiWriter(buffered, sum), report: progress, idle: make(chan *encoder, writeWorkers)}
	for range writeWorkers {
		out.idle <- &encoder{compressor: compressor}
	}
	for _, in := range inputs {
		out.progress.Total += in.Disk.root.Data
	}

	if _, err := out.Write(header); err != nil {
		return 0, err
	}
	if err := buffered.Flush(); err != nil { // lets a reader on a pipe reject the bundle early
		return 0, err
	}

	for _, in := range inputs {
		if err := out.writeDisk(ctx, in); err != nil {
			return 0, err
		}
	}

	if _, err := out.Write(sum.Sum(nil)); err != nil {
		return 0, err
	}
	out.advance(0)
	return out.progress.Written, buffered.Flush()
}

type writer struct {
	to       io.Writer
	idle     chan *encoder
	progress Progress
	report   func(Progress)
}

func (w *writer) Write(b []byte) (int, error) {
	w.progress.Written += int64(len(b))
	return w.to.Write(b)
}

func (w *writer) advance(done int64) {
	w.progress.Done += done
	if w.report != nil {
		w.report(w.progress)
	}
}

// writeDisk writes one record stream. Batches are encoded concurrently and written in order.
func (w *writer) writeDisk(ctx context.Context, in Input) error {
	stream := wire.NewWriter(w)
	if err := in.writeNodes(ctx, stream); err != nil {
		return err
	}

	g, ctx := errgroup.WithContext(ctx)
	queue := make(chan *batch, writeWorkers)
	g.Go(func() error {
		defer close(queue)
		return in.plan(ctx, func(b *batch) error {
			select {
			case b.encoder = <-w.idle:
			case <-ctx.Done():
				return ctx.Err()
			}
			g.Go(func() error { return b.encode(ctx, in) })
			queue <- b // never blocks: the queue has capacity for every encoder
			return nil
		})
	})

	g.Go(func() error {
		for b := range queue {
			select {
			case <-b.ready:
			case <-ctx.Done():
				return ctx.Err()
			}
			for i, refs := range b.groups {
				if err := stream.Frame(refs, b.encoder.records[i]); err != nil {
					return err
				}
			}
			w.idle <- b.encoder
			w.advance(b.covers)
		}
		return nil
	})

	if err := g.Wait(); err != nil {
		return err
	}
	return stream.End()
}

// writeNodes writes the root and one copy of every other node that the base lacks.
func (in Input) writeNodes(ctx context.Context, stream *wire.Writer) error {
	root := in.Disk.Root()
	written := in.Disk.records.scratch.newTable()
	return manifest.Nodes(ctx, in.Disk.records, in.Disk.root, func(id chunk.ID, node []byte) error {
		if in.Base != nil && id != root {
			if _, ok, err := in.Base.records.nodes.get(id); ok || err != nil {
				return err
			}
		}
		if first, err := written.add(id, 0); !first || err != nil {
			return err
		}
		return stream.Node(node)
	})
}

// batch is a run of new chunks that one encoder fetches and encodes together. It lies within one delta window.
type batch struct {
	groups [][]chunk.Ref // the chunks of each record
	covers int64         // what it adds to Progress.Done, including omitted chunks
	index  *delta.Index  // nil without a base

	encoder *encoder
	ready   chan struct{} // closed once encoder.records is complete
}

// plan divides the chunks that the bundle must hold into batches.
func (in Input) plan(ctx context.Context, emit func(*batch) error) (err error) {
	windows := []delta.Window{{End: math.MaxInt64}}
	if in.Base != nil {
		if windows, err = delta.Windows(ctx, in.Base.deltaDisk(), in.Disk.deltaDisk()); err != nil {
			return err
		}
	}

	b := &batch{ready: make(chan struct{})}
	groupBytes := 0
	var index *delta.Index // index of windows[0], built on first use
	flush := func() (err error) {
		if in.Base != nil && index == nil && len(b.groups) > 0 {
			if index, err = in.buildIndex(ctx, windows[0]); err != nil {
				return err
			}
		}
		full := b
		full.index = index
		b = &batch{ready: make(chan struct{})}
		return emit(full)
	}

	err = eachChunk(ctx, in.Disk.records, in.Disk.root, func(ref chunk.Ref, offset int64) error {
		for offset/in.Disk.root.Shape().Span >= windows[0].End {
			if err := flush(); err != nil {
				return err
			}
			windows = windows[1:]
			index = nil
		}

		b.covers += int64(ref.Length)
		if isNew, err := in.isNew(ref, offset); !isNew || err != nil {
			return err
		}

		if n := len(b.groups); n == 0 || groupBytes+int(ref.Length) > recordPlain || len(b.groups[n-1]) == wire.MaxRefs {
			if n == batchRecords {
				if err := flush(); err != nil {
					return err
				}
			}
			b.groups = append(b.groups, nil)
			groupBytes = 0
		}
		last := &b.groups[len(b.groups)-1]
		*last, groupBytes = append(*last, ref), groupBytes+int(ref.Length)
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

// isNew reports whether this is the first use of a chunk that the base lacks.
func (in Input) isNew(ref chunk.Ref, offset int64) (bool, error) {
	if in.Base != nil {
		if _, ok, err := in.Base.offsets.get(ref); ok || err != nil {
			return false, err
		}
	}
	first, err := in.Disk.locate(ref)
	return first == offset, err
}

func (s *Source) deltaDisk() delta.Disk { return delta.Disk{Nodes: s.records, Root: s.root} }

func (in Input) buildIndex(ctx context.Context, w delta.Window) (*delta.Index, error) {
	index, err := delta.NewIndex(ctx, in.Base.deltaDisk(), in.Disk.deltaDisk(), w)
	for err == nil && !index.Complete() {
		err = index.Step(ctx, in.Base)
	}
	return index, err
}

// encoder holds the buffers for one batch at a time.
type encoder struct {
	compressor frame.Compressor
	deltas     delta.Encoder
	plain      []byte
	delta      []byte
	records    [batchRecords][]byte
}

// encode makes a frame of each group, or a delta if that is smaller.
func (b *batch) encode(ctx context.Context, in Input) (err error) {
	e := b.encoder
	all := slices.Concat(b.groups...)
	e.plain = slices.Grow(e.plain[:0], totalLength(all))[:totalLength(all)]
	if err := in.Disk.readOnce(ctx, all, e.plain); err != nil {
		return err
	}
	rest := e.plain
	for i, refs := range b.groups {
		plain := rest[:totalLength(refs)]
		rest = rest[len(plain):]
		if e.records[i], _, err = frame.Encode(e.records[i][:0], plain, e.compressor); err != nil {
			return err
		}
		if b.index == nil || len(plain) > delta.MaxPlain {
			continue
		}
		if e.delta, err = e.deltas.Encode(ctx, e.delta[:0], b.index, in.Base, refs, plain); err != nil {
			return err
		}
		if len(e.delta) < len(e.records[i]) {
			e.records[i], e.delta = e.delta, e.records[i]
		}
	}
	close(b.ready)
	return nil
}
