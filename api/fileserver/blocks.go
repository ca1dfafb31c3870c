package fileserver

import (
	"context"

	"loggia/internal/admission"
	"loggia/transfer/buffer"
)

// The sizes of blocks. Larger reads need fewer store requests, and decompress fewer frames twice.
const (
	// ownBlock is the block that every download may have outside the pool, so that none ever waits for another's client.
	ownBlock = 64 << 10
	// usualBlock is the least that downloads get while the pool has that much for each of them.
	usualBlock = 256 << 10
	maxBlock   = 4 << 20
)

// block is a part of a file in memory.
type block struct {
	pooled *buffer.Buffer // nil for the download's own block
	buffer []byte
	ready  chan struct{} // closed once the fields below are set

	// The results of a FrameReader.
	length int
	frames []Frame
	err    error

	skip  int  // leading bytes that the previous block has covered
	stale bool // it does not continue the previous block
}

// join makes a block begin skip bytes later, and reports whether it can.
func (b *block) join(skip int64) bool {
	b.skip = int(skip)
	if skip <= 0 {
		return skip == 0
	}
	return b.skip <= b.length && (len(b.frames) == 0 || b.frames[0].Offset >= b.skip)
}

// share returns the size of a download's blocks, and how many it may hold. Tenants get equal parts of the memory, and
// divide them among their downloads.
func (d *Download) share() (size int64, blocks int) {
	s := d.server
	parts := s.open.Owners() * max(1, s.open.Of(d.owner.Tenant))
	bytes := s.limits.ReadAhead / parts
	if bytes < usualBlock {
		bytes = min(usualBlock, s.limits.FileBlocks/8*7/max(1, s.downloads.Held()))
	}
	size = maxBlock
	for size > ownBlock && size > bytes {
		size /= 2
	}
	return size, int(max(1, bytes/size))
}

// blockQueue reads the blocks of a response ahead of its client. It reads one more at once each time that the client has
// to wait, up to the download's share. It is not safe for concurrent use.
type blockQueue struct {
	download *Download
	read     FrameReader
	compress bool  // with zstd; such blocks may end before or after the planned offset
	off, end int64 // the part of the file that next has not returned yet

	current *block // is being sent
	queue   []*block
	ahead   int        // wanted length of the queue
	planned int64      // where the next read begins
	lastEnd chan int64 // receives the real end of the last block in the queue
	own     []byte
}

// next returns the following block, which is valid until the next call.
func (q *blockQueue) next() *block {
	q.releaseCurrent()
	size, blocks := q.download.share()
	if len(q.queue) > blocks+1 { // a crowd has arrived
		q.discard()
	}
	for {
		if len(q.queue) == 0 {
			q.startFirst(size, q.slack(blocks))
		}
		b := q.queue[0]
		select {
		case <-b.ready:
		default:
			q.ahead++
			<-b.ready
		}
		if b.err != nil || !b.stale {
			q.current = b
			q.queue[0] = nil
			q.queue = q.queue[1:]
			q.off += int64(b.length - b.skip)
			return b
		}
		q.discard()
	}
}

// slack is the spare capacity that lets a block take its last frame whole. It then never ends early, so the read after it
// can begin before its end is known.
func (q *blockQueue) slack(blocks int) int64 {
	if q.compress && blocks > 2 {
		return maxFrame
	}
	return 0
}

// readAhead starts further reads, as far as memory is free.
func (q *blockQueue) readAhead() {
	size, blocks := q.download.share()
	q.ahead = min(max(q.ahead, 1), blocks-1)
	for len(q.queue) < q.ahead && q.start(size, q.slack(blocks)) {
	}
}

// startFirst starts the read that the client waits for, with a smaller block if the pool is exhausted.
func (q *blockQueue) startFirst(size, slack int64) {
	for ; size > ownBlock; size /= 2 {
		if q.start(size, slack) {
			q.own = nil
			return
		}
		slack = 0
	}
	if q.own == nil {
		q.own = make([]byte, min(ownBlock, q.end-q.off))
	}
	q.load(&block{buffer: q.own}, min(ownBlock, q.end-q.position()))
}

// position returns where the next read begins. That is the real end of the last block if it is known, because a read that
// begins inside a frame must decompress it.
func (q *blockQueue) position() int64 {
	if len(q.queue) == 0 {
		q.lastEnd = make(chan int64, 1)
		q.lastEnd <- q.off
	}
	select {
	case q.planned = <-q.lastEnd:
		q.lastEnd <- q.planned
	default:
	}
	return q.planned
}

// start begins a read into memory from the pool. It returns false if none is free, or at the end of the file.
func (q *blockQueue) start(size, slack int64) bool {
	at := q.position()
	if at >= q.end {
		return false
	}
	size = min(size, q.end-at+slack)
	// The buffer has no client, so that it is never a reason to evict one.
	pooled := q.download.server.blocks.TryFor(admission.WithClient(context.Background(), q.download.owner, nil), int(size))
	if pooled == nil {
		return false
	}
	size -= slack
	if slack > 0 && at+size < q.end {
		size -= at % maxFrame // downloads share compressed pieces that end at multiples of maxFrame
	}
	q.load(&block{pooled: pooled, buffer: pooled.Bytes()}, size)
	return true
}

func (q *blockQueue) load(b *block, size int64) {
	at := q.planned
	before, after := q.lastEnd, make(chan int64, 1)
	b.ready = make(chan struct{})
	q.queue = append(q.queue, b)
	q.planned, q.lastEnd = at+size, after
	go func() {
		defer close(b.ready)
		b.length, b.frames, b.err = q.read(b.buffer[:size], at)
		after <- at + int64(b.length)
		b.stale = !b.join(<-before - at)
		if q.compress && b.err == nil && !b.stale {
			q.download.server.compress(b)
		}
	}()
}

func (q *blockQueue) releaseCurrent() {
	if q.current != nil {
		q.current.pooled.Release()
		q.current = nil
	}
}

// discard waits for all reads, and releases all blocks.
func (q *blockQueue) discard() {
	q.releaseCurrent()
	for _, b := range q.queue {
		<-b.ready
		b.pooled.Release()
	}
	q.queue, q.ahead = nil, 0
}
