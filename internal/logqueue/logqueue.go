// Package logqueue keeps a daemon working when the reader of its log stalls or ends.
package logqueue

import (
	"bytes"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Capacity is how many bytes may wait for the reader.
	Capacity = 1 << 20
	// writeWait is how long Write waits for its line to be written, if the queue was empty. As long as the reader keeps
	// up, no line stays in the queue, so a crash loses none.
	writeWait = 50 * time.Millisecond
	// flushWait is how long an exit waits for the reader.
	flushWait = 2 * time.Second
)

var dropped atomic.Int64

// Dropped returns how many lines the queues of this process have dropped.
func Dropped() int64 { return dropped.Load() }

// Queue is a writer that never fails and never blocks for long. It drops the lines that do not fit, and says how many
// once the reader has caught up. Each Write is one line. A Queue is safe for concurrent use, and needs no closing.
type Queue struct {
	out io.Writer

	mu         sync.Mutex
	lines      [][]byte
	size       int           // of lines, and of the one that is being written
	drained    chan struct{} // closed when the queue becomes empty; nil while the queue is empty
	unreported int64
	report     func(lines int64)
}

// New returns a Queue that writes to out.
func New(out io.Writer) *Queue {
	q := &Queue{out: out}
	q.report = func(lines int64) {
		fmt.Fprintf(q, "warning: dropped %d log lines, because the log's reader did not take them\n", lines)
	}
	return q
}

// Unwrap returns the writer behind w if that is a Queue, and otherwise w.
func Unwrap(w io.Writer) io.Writer {
	if q, ok := w.(*Queue); ok {
		return q.out
	}
	return w
}

// ReportWith sets the function that reports how many lines were dropped. By default, the queue writes a plain-text
// warning.
func (q *Queue) ReportWith(report func(lines int64)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.report = report
}

func (q *Queue) Write(line []byte) (int, error) {
	q.mu.Lock()
	var drained chan struct{}
	switch {
	case q.drained == nil:
		drained = make(chan struct{})
		q.drained = drained
		go q.drain()
		fallthrough
	case q.size+len(line) <= Capacity:
		q.lines = append(q.lines, bytes.Clone(line))
		q.size += len(line)
	default:
		q.countDrop()
	}
	q.mu.Unlock()
	wait(drained, writeWait)
	return len(line), nil
}

func (q *Queue) countDrop() {
	q.unreported++
	dropped.Add(1)
}

// drain writes lines until there are none.
func (q *Queue) drain() {
	q.mu.Lock()
	defer q.mu.Unlock()
	var err error
	for len(q.lines) > 0 {
		line := q.lines[0]
		q.lines[0] = nil
		q.lines = q.lines[1:]
		q.mu.Unlock()
		_, err = q.out.Write(line)
		q.mu.Lock()
		q.size -= len(line)
		if err != nil {
			q.countDrop()
		}
	}
	if err == nil && q.unreported > 0 {
		go q.report(q.unreported) // it writes to the queue
		q.unreported = 0
	}
	close(q.drained)
	q.drained = nil
}

// Flush waits until the queue is empty, but for at most 2 seconds.
func (q *Queue) Flush() {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	wait(drained, flushWait)
}

func wait(done chan struct{}, limit time.Duration) {
	if done == nil {
		return
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	}
}
