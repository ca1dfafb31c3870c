package xz

import (
	"io"
	"sync"
	"sync/atomic"
)

// Memory lends the buffers for decoding blocks concurrently.
type Memory interface {
	// Borrow returns n bytes and a function that gives them back, which any goroutine may call. It does not block, and
	// returns nil if it has no more.
	Borrow(n int) (b []byte, release func())
}

// Blocks decompresses the whole file, with the checks and errors of Read, which must not have been called. It calls use for
// each block with the offset of its output, on up to the given number of goroutines. The output is valid only if Blocks
// returns nil. An error from use ends it.
//
// A block is decoded concurrently if memory can hold its compressed bytes and its window. Otherwise it is decoded as Read
// would do it. Each worker needs 100 KiB beyond that.
//
// The file is read once, in order. Offsets and sizes come from the headers of the LZMA2 chunks, which the decoder enforces.
// The index and the sizes in the blocks' headers are only verified.
func (r *Reader) Blocks(workers int, memory Memory, use func(at int64, plain io.Reader) error) error {
	p := &parallel{r: r, memory: memory, use: use, decoders: make(chan *lzma2, max(workers, 1))}
	for range cap(p.decoders) {
		p.decoders <- nil
	}
	for p.failure.Load() == nil {
		err := p.next()
		p.fail(p.started, err)
	}
	p.running.Wait()
	if f := p.failure.Load(); f.err != io.EOF {
		return f.err
	}
	return nil
}

// parallel is the state of one call of Blocks.
type parallel struct {
	r      *Reader
	memory Memory
	use    func(at int64, plain io.Reader) error

	decoders chan *lzma2 // one for each idle worker; nil until it is first used
	running  sync.WaitGroup
	started  int64 // number of blocks
	at       int64 // output offset of the next block
	failure  atomic.Pointer[failure]
}

// failure is the error that comes first in the file, so that the result does not depend on timing. io.EOF is the file's end.
type failure struct {
	block int64
	err   error
}

func (p *parallel) fail(block int64, err error) {
	for err != nil {
		first := p.failure.Load()
		if first != nil && first.block <= block || p.failure.CompareAndSwap(first, &failure{block, err}) {
			return
		}
	}
}

// next advances to the next part of the file. If that is a block, it decodes it or starts a worker for it.
func (p *parallel) next() error {
	r := p.r
	if err := r.nextBlock(); err != nil || r.block == nil {
		return err
	}
	b := r.block
	r.block = nil
	number, at := p.started, p.at
	p.started++
	dec := <-p.decoders

	// A file whose first block states no size usually has no second one, so buffering it would gain nothing.
	worthBuffering := cap(p.decoders) > 1 && (number > 0 || b.packed >= 0)
	in := &bufferedBlock{memory: p.memory, rest: r.in}
	var window []byte
	var release func()
	if worthBuffering && in.load(checkLength(b.check)) {
		window, release = p.memory.Borrow(int(min(in.plain, int64(windowLimit(b.dict)))))
	}

	if window == nil {
		p.decode(number, at, b, &r.dec, in)
		p.decoders <- dec
		p.at += b.got
		r.records.add(b.stored(b.packed), b.got)
		return nil
	}

	in.rest = nil
	p.at += in.plain
	r.records.add(b.stored(in.packed), in.plain)
	p.running.Go(func() {
		if dec == nil {
			dec = new(lzma2)
		}
		dec.window = window
		p.decode(number, at, b, dec, in)
		dec.window = nil
		release()
		p.decoders <- dec
	})
	return nil
}

// decode passes a block's output to use, and verifies the block even if use stops early.
func (p *parallel) decode(number, at int64, b *block, dec *lzma2, in *bufferedBlock) {
	defer in.release()
	out := &blockReader{block: b, number: number, dec: dec, in: &counted{r: in, n: b.start}, failure: &p.failure}
	dec.start(out.in, b.dict)
	err := p.use(at, out)
	if err == nil {
		_, err = io.Copy(io.Discard, out)
	}
	p.fail(number, noEOF(err))
}

// blockReader returns the output of one block. It stops if an earlier block has failed.
type blockReader struct {
	block   *block
	number  int64
	dec     *lzma2
	in      *counted
	failure *atomic.Pointer[failure]
	left    []byte // unread output
	err     error
}

func (r *blockReader) Read(p []byte) (int, error) {
	if f := r.failure.Load(); f != nil && f.block < r.number {
		return 0, f.err
	}
	if len(r.left) == 0 && r.err == nil {
		r.left, r.err = r.block.read(r.dec, r.in)
	}
	n := copy(p, r.left)
	r.left = r.left[n:]
	return n, r.err
}
