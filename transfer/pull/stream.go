package pull

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"golang.org/x/sync/errgroup"

	"loggia/internal/inflight"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// windowSize is the number of data bytes that Stream fetches with one request.
const windowSize = 16 << 20

// nearWindows is the initial number of windows that Stream buffers at once. It uses more only if that raises the
// throughput.
const nearWindows = 3

// window is a part of the disk that Stream fetches with one job. data receives its chunks back to back, without the
// holes, and extents gives their positions on the disk.
type window struct {
	job     *job
	extents []extent
	size    int64
	data    []byte
	fetched chan struct{}
}

// allocate sets data, and reuses the buffer of an earlier window if one fits.
func (w *window) allocate(buffers *sync.Pool) {
	if used, ok := buffers.Get().(*[]byte); ok && int64(cap(*used)) >= w.size {
		w.data = (*used)[:w.size]
		return
	}
	w.data = make([]byte, w.size, w.size+w.size/64) // the next window may end with a longer chunk
}

type extent struct{ at, length int64 }

// Stream writes the raw disk to w in order, holes as zeros. It verifies every byte before writing it, and
// buffers about 16 MiB for each request in flight. It cannot resume, and takes no Seed, Layout or Repack.
func Stream(ctx context.Context, src Source, w io.Writer, o Options) (Progress, error) {
	if o.Seed != nil || o.Layout != nil || o.Repack != nil {
		return Progress{}, errors.New("pull: a stream takes no seed or output format")
	}
	p := &puller{src: src, o: o}
	if err := p.join(ctx, nearWindows, windowSize+requestMemory/2); err != nil {
		return Progress{}, err
	}
	defer p.share.Close()

	err := p.stream(ctx, w)
	return p.progress(), classify(err)
}

func (p *puller) stream(ctx context.Context, w io.Writer) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	g, ctx := errgroup.WithContext(ctx)
	tree, err := p.openTree(ctx)
	if err != nil {
		return err
	}
	closeTree := sync.OnceValue(tree.Close)
	defer closeTree()
	nodes, err := newSpool(p.o.TempDir, tree)
	if err != nil {
		return err
	}
	defer nodes.close()

	// The manifest arrives at its own speed, so that a slow consumer cannot make its request time out.
	g.Go(func() error {
		defer closeTree()
		if err := manifest.Walk(ctx, nodes, p.root, func(int64, *manifest.Leaf) error { return nil }); err != nil {
			return err
		}
		return nodes.stream.end()
	})

	var buffers sync.Pool // of *[]byte, from windows that have been written
	ordered := make(chan *window, max(p.o.InFlight, inflight.Max))
	g.Go(func() error {
		err := p.planWindows(ctx, nodes.replay(), func(win *window) error {
			if err := p.window.Acquire(ctx); err != nil {
				return err
			}
			win.allocate(&buffers)
			ordered <- win // does not block: the channel has capacity for every slot of p.window
			extra := p.window.Open() > p.o.InFlight
			g.Go(func() error { return p.fetchWindow(ctx, win, extra) })
			return nil
		})
		if err == nil { // after an error, the rest of the disk must not be written as a hole
			close(ordered)
		}
		return err
	})
	g.Go(func() error { return p.writeWindows(ctx, w, ordered, &buffers) })
	return g.Wait()
}

func (p *puller) planWindows(ctx context.Context, nodes manifest.Getter, emit func(*window) error) error {
	var win *window
	err := manifest.Walk(ctx, nodes, p.root, func(span int64, leaf *manifest.Leaf) error {
		end := span * p.root.Shape().Span
		for _, e := range leaf.Entries {
			length := int64(e.Length)
			end += length
			if e.Hole() {
				continue
			}

			if win == nil {
				win = &window{job: newJob(windowSize), fetched: make(chan struct{})}
			}
			win.job.add(span, chunk.Ref{ID: e.ID, Length: e.Length}, win.size)
			win.extents = append(win.extents, extent{end - length, length})
			win.size += length
			if win.size >= windowSize {
				if err := emit(win); err != nil {
					return err
				}
				win = nil
			}
		}
		return nil
	})

	if err != nil || win == nil {
		return err
	}
	return emit(win)
}

func (p *puller) fetchWindow(ctx context.Context, win *window, extra bool) error {
	f := &fetcher{puller: p, memory: win.data}
	if err := f.fetch(ctx, win.job, extra); err != nil {
		return fmt.Errorf("fetch chunks of span %d: %w", win.job.want[0].Span, err)
	}
	close(win.fetched)
	return nil
}

func (p *puller) writeWindows(ctx context.Context, w io.Writer, ordered <-chan *window, buffers *sync.Pool) error {
	for written := int64(0); ; p.report() {
		var win *window
		select {
		case win = <-ordered:
		case <-ctx.Done():
			return ctx.Err()
		}
		if win == nil {
			return writeZeros(ctx, w, p.root.Length-written)
		}

		select {
		case <-win.fetched:
		case <-ctx.Done():
			return ctx.Err()
		}

		data := win.data
		for _, e := range win.extents {
			if err := writeZeros(ctx, w, e.at-written); err != nil {
				return err
			}
			if _, err := w.Write(data[:e.length]); err != nil {
				return err
			}
			data = data[e.length:]
			written = e.at + e.length
		}

		buffers.Put(new(win.data))
		p.window.Release()
	}
}

func writeZeros(ctx context.Context, w io.Writer, n int64) error {
	for ; n > 0 && ctx.Err() == nil; n -= int64(len(zeros)) {
		if _, err := w.Write(zeros[:min(n, int64(len(zeros)))]); err != nil {
			return err
		}
	}
	return ctx.Err()
}
