package port

import (
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	fullRecord   = 16 << 10 // a TLS record of the maximum size is longer than this
	batchBytes   = 7 * fullRecord
	batchDelay   = time.Millisecond
	closeTimeout = 5 * time.Second // for the last batch
)

var batchBuffers = sync.Pool{New: func() any { return new([batchBytes + 2*fullRecord]byte) }}

// maxBatches limits the buffers in use. A slow client holds one while its write blocks, so a crowd is sent without them.
const maxBatches = 128

var batchesInUse atomic.Int64

// batchingConn lies below TLS and joins the records of a bulk response into few system calls. HTTP/2 needs it: a DATA
// frame of 16 KiB and its header make one full record and one of 9 bytes, and each would become a TCP segment.
//
// It buffers only full records and the record that follows one, for at most batchDelay. If sending the buffer fails, a
// later Write returns the error.
type batchingConn struct {
	net.Conn
	crowded bool         // see Crowded
	socket  syscall.Conn // see Socket

	// lock is a channel because it is held during writes, and waiting for a sync.Mutex stops synctest's virtual clock.
	lock      chan struct{}
	enabled   bool
	afterFull bool
	buffer    *[batchBytes + 2*fullRecord]byte // nil if held is 0
	held      int
	timer     *time.Timer
	err       error
}

func newBatchingConn(c net.Conn) *batchingConn {
	return &batchingConn{Conn: c, lock: make(chan struct{}, 1)}
}

func (c *batchingConn) unlock() { <-c.lock }

func (c *batchingConn) enable() {
	c.lock <- struct{}{}
	defer c.unlock()
	c.enabled = true
}

func (c *batchingConn) Write(p []byte) (int, error) {
	c.lock <- struct{}{}
	defer c.unlock()

	full := len(p) > fullRecord
	hold := c.enabled && (full || c.afterFull) && len(p) <= 2*fullRecord
	c.afterFull = full
	if !hold || c.buffer == nil && batchesInUse.Load() >= maxBatches {
		c.flush()
		if c.err != nil {
			return 0, c.err
		}
		return c.Conn.Write(p)
	}

	if c.buffer == nil {
		batchesInUse.Add(1)
		c.buffer = batchBuffers.Get().(*[batchBytes + 2*fullRecord]byte)
		c.timer = time.AfterFunc(batchDelay, func() {
			c.lock <- struct{}{}
			defer c.unlock()
			c.flush()
		})
	}

	c.held += copy(c.buffer[c.held:], p)
	if c.held >= batchBytes {
		c.flush()
	}
	if c.err != nil {
		return 0, c.err
	}
	return len(p), nil
}

// flush is called with c.lock held.
func (c *batchingConn) flush() {
	if c.buffer == nil {
		return
	}
	c.timer.Stop()
	if c.err == nil {
		_, c.err = c.Conn.Write(c.buffer[:c.held])
	}
	batchesInUse.Add(-1)
	batchBuffers.Put(c.buffer)
	c.buffer = nil
	c.held = 0
}

// Close sends the buffered data and closes the connection. If a write is in progress, Close skips the buffered data and
// interrupts that write.
func (c *batchingConn) Close() error {
	select {
	case c.lock <- struct{}{}:
		defer c.unlock()
		if c.buffer != nil && c.SetWriteDeadline(time.Now().Add(closeTimeout)) == nil {
			c.flush()
		}
	default:
	}
	return c.Conn.Close()
}
