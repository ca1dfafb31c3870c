package simnet

import (
	"io"
	"net"
	"os"
	"slices"
	"syscall"
	"time"
)

// window is the maximum number of bytes in flight in one direction of a stream. Writes block beyond it.
const window = 4 << 20

// pipe is one direction of a stream. Network.mu guards it.
type pipe struct {
	net     *Network
	link    link
	way     [2]string // sender and receiver
	dialed  [2]string // the host that opened the stream, and its peer
	stalled bool      // see Shape.Burst
	sent    time.Time // when the last segment has left, at Shape.Rate
	segs    []segment // in the order of their arrival
	bytes   int
	ended   bool // the writer has closed
	gone    bool // the reader has closed
	reset   bool // one of the hosts has crashed
	changed chan struct{}

	readBy, writeBy time.Time // deadlines
}

// segment is the data of one write. An empty segment marks the end of the stream.
type segment struct {
	at   time.Time // of arrival
	data []byte
}

func (p *pipe) wakeLocked() {
	close(p.changed)
	p.changed = make(chan struct{})
}

// healedLocked retransmits the segments that were in flight when the link was cut.
func (p *pipe) healedLocked(cut time.Time) {
	again := time.Now().Add(p.net.nextDelayLocked(p.link))
	for i := range p.segs {
		if p.segs[i].at.After(cut) {
			p.segs[i].at = again
		}
	}
	p.wakeLocked()
}

func (p *pipe) putLocked(data []byte) {
	shape := p.net.shapes[p.way]
	p.stalled = p.stalled || shape.Burst > 0 && p.bytes+len(data) > shape.Burst
	if p.stalled && len(data) > 0 {
		p.bytes += len(data)
		return
	}
	if now := time.Now(); p.sent.Before(now) {
		p.sent = now
	}
	if shape.Rate > 0 {
		p.sent = p.sent.Add(time.Duration(len(data)) * time.Second / time.Duration(shape.Rate))
	}
	at := p.sent.Add(p.net.nextDelayLocked(p.link) + shape.Delay)
	if k := len(p.segs); k > 0 && p.segs[k-1].at.After(at) {
		at = p.segs[k-1].at
	}
	p.segs = append(p.segs, segment{at, data})
	p.bytes += len(data)
	p.wakeLocked()
}

// writeLocked sends as much as fits in the window.
func (p *pipe) writeLocked(b []byte) (int, error) {
	switch {
	case p.ended:
		return 0, net.ErrClosed
	case p.reset:
		return 0, syscall.ECONNRESET
	case past(p.writeBy):
		return 0, os.ErrDeadlineExceeded
	case p.gone:
		return len(b), nil // the writer notices only when the reader's close arrives
	}
	n := min(len(b), window-p.bytes)
	if n > 0 {
		size := n
		if p.net.shapes[p.way].Rate > 0 {
			size = 16 << 10 // a slow link delivers a large write bit by bit
		}
		for piece := range slices.Chunk(b[:n], size) {
			p.putLocked(slices.Clone(piece))
		}
	}
	return n, nil
}

// readLocked reads the data that has arrived. If it returns 0 and no error, the caller must retry after a change or at
// the returned time.
func (p *pipe) readLocked(b []byte) (n int, again time.Time, err error) {
	switch {
	case p.gone:
		return 0, again, net.ErrClosed
	case p.reset:
		return 0, again, syscall.ECONNRESET
	case past(p.readBy):
		return 0, again, os.ErrDeadlineExceeded
	case len(p.segs) == 0:
		return 0, again, nil
	}
	first := &p.segs[0]
	if p.droppedLocked(*first) {
		return 0, again, nil
	}
	if first.at.After(time.Now()) {
		return 0, first.at, nil
	}
	if len(first.data) == 0 {
		return 0, again, io.EOF
	}
	n = copy(b, first.data)
	first.data = first.data[n:]
	p.bytes -= n
	p.net.delivered[p.way] += int64(n)
	if len(first.data) == 0 {
		p.segs = p.segs[1:]
	}
	p.wakeLocked()
	return n, again, nil
}

// droppedLocked reports whether a cut or a filter began before the segment's arrival.
func (p *pipe) droppedLocked(s segment) bool {
	since, cut := p.net.cuts[p.link]
	f := p.net.filters[p.dialed]
	return cut && s.at.After(since) || f.DropStreams && s.at.After(f.since)
}

// discardLocked drops the data that the reader has not read.
func (p *pipe) discardLocked() {
	for _, s := range p.segs {
		if past(s.at) && !p.droppedLocked(s) {
			p.net.delivered[p.way] += int64(len(s.data))
		}
	}
	p.segs = nil
}

func past(t time.Time) bool { return !t.IsZero() && !t.After(time.Now()) }

// wait blocks until changed is closed or one of the times is reached.
func wait(changed <-chan struct{}, times ...time.Time) {
	var first time.Time
	for _, t := range times {
		if !t.IsZero() && (first.IsZero() || t.Before(first)) {
			first = t
		}
	}
	if first.IsZero() {
		<-changed
		return
	}
	t := time.NewTimer(time.Until(first))
	defer t.Stop()
	select {
	case <-changed:
	case <-t.C:
	}
}

// conn is one end of a stream.
type conn struct {
	in, out       *pipe
	local, remote address
}

func connect(n *Network, l link, from, to address) (*conn, *conn) {
	a, b := l[0], l[1]
	if a != string(from) {
		a, b = b, a
	}
	there := &pipe{net: n, link: l, way: [2]string{a, b}, dialed: [2]string{a, b}, changed: make(chan struct{})}
	back := &pipe{net: n, link: l, way: [2]string{b, a}, dialed: there.dialed, changed: make(chan struct{})}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pipes[there], n.pipes[back] = true, true
	return &conn{in: back, out: there, local: from, remote: to}, &conn{in: there, out: back, local: to, remote: from}
}

// Read and the following methods implement net.Conn.
// Idle reports whether the stream is open and has nothing to read, as a peek at a socket would.
func (c *conn) Idle() bool {
	p := c.in
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	arrived := len(p.segs) > 0 && past(p.segs[0].at) && !p.droppedLocked(p.segs[0])
	return !p.gone && !p.reset && !arrived
}

func (c *conn) Read(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	p := c.in
	for {
		p.net.mu.Lock()
		n, again, err := p.readLocked(b)
		changed, by := p.changed, p.readBy
		p.net.mu.Unlock()
		if n > 0 || err != nil {
			return n, err
		}
		wait(changed, again, by)
	}
}

func (c *conn) Write(b []byte) (int, error) {
	p, sent := c.out, 0
	for {
		p.net.mu.Lock()
		n, err := p.writeLocked(b[sent:])
		changed, by := p.changed, p.writeBy
		p.net.mu.Unlock()
		sent += n
		if sent == len(b) || err != nil {
			return sent, err
		}
		wait(changed, by)
	}
}

func (c *conn) Close() error {
	n := c.out.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if !c.out.ended {
		if !c.out.gone {
			c.out.putLocked(nil)
		}
		c.out.ended = true
		c.in.gone = true
		c.in.discardLocked()
		c.in.wakeLocked()
	}
	if c.in.ended {
		delete(n.pipes, c.in)
		delete(n.pipes, c.out)
	}
	return nil
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error { return c.in.deadline(&c.in.readBy, t) }

func (c *conn) SetWriteDeadline(t time.Time) error { return c.out.deadline(&c.out.writeBy, t) }

func (p *pipe) deadline(which *time.Time, t time.Time) error {
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	*which = t
	p.wakeLocked()
	return nil
}
