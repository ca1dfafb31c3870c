package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"loggia/internal/backoff"
)

// Fatal errors of the log store.
var (
	ErrDamaged = errors.New("corrupt Raft log entry")
	ErrGap     = errors.New("gap in the Raft log")
	ErrHung    = errors.New("disk I/O timed out")
)

// writeTimeout is how long a write may take before a leader stops itself, so that another node can lead (C3).
const writeTimeout = 10 * time.Second

// checked wraps a log store and a stable store to detect disk faults. It adds a CRC-32C to every entry and rejects gaps
// between indexes. A write that fails stops the node (C1), and one that hangs may (C3). Nothing is written afterwards,
// because a disk cannot be trusted after a failed fsync.
type checked struct {
	logs   raft.LogStore
	stable raft.StableStore
	fatal  func(error)
	hang   time.Duration
	failed atomic.Pointer[error] // the first fatal error, if any
	meter  diskMeter

	mustNotWait func() bool // says whether a hang stops the node now; nil means that it does
}

// sumSize is the length of the checksum at the end of an entry's extensions.
const sumSize = 4

var table = crc32.MakeTable(crc32.Castagnoli)

// sum returns the checksum of an entry's index, term, type and data.
func sum(l *raft.Log) uint32 {
	var head [17]byte
	binary.BigEndian.PutUint64(head[:], l.Index)
	binary.BigEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	return crc32.Update(crc32.Checksum(head[:], table), table, l.Data)
}

// IsMonotonic implements raft.MonotonicLogStore: raft drops old entries before it installs a
// snapshot, so that the log never has a gap.
func (c *checked) IsMonotonic() bool { return true }

// FirstIndex implements raft.LogStore.
func (c *checked) FirstIndex() (uint64, error) { return c.logs.FirstIndex() }

// LastIndex implements raft.LogStore.
func (c *checked) LastIndex() (uint64, error) { return c.logs.LastIndex() }

// GetLog implements raft.LogStore.
func (c *checked) GetLog(index uint64, l *raft.Log) error {
	if err := c.logs.GetLog(index, l); err != nil {
		return err
	}
	if err := unwrap(index, l); err != nil {
		return c.stop(err)
	}
	return nil
}

// unwrap verifies the entry that was read at index and removes its checksum.
func unwrap(index uint64, l *raft.Log) error {
	n := len(l.Extensions) - sumSize
	if n < 0 || l.Index != index || binary.BigEndian.Uint32(l.Extensions[n:]) != sum(l) {
		return fmt.Errorf("%w: index %d", ErrDamaged, index)
	}
	l.Extensions = l.Extensions[:n:n]
	return nil
}

// StoreLog implements raft.LogStore.
func (c *checked) StoreLog(l *raft.Log) error { return c.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (c *checked) StoreLogs(logs []*raft.Log) error {
	last, err := c.logs.LastIndex()
	if err != nil {
		return c.stop(fmt.Errorf("read last Raft index: %w", err))
	}
	with := make([]*raft.Log, len(logs))
	for i, l := range logs {
		if last != 0 && l.Index > last+1 || i > 0 && l.Index != logs[i-1].Index+1 {
			return c.stop(fmt.Errorf("%w: index %d after %d", ErrGap, l.Index, last))
		}
		last = max(last, l.Index)
		e := *l
		e.Extensions = binary.BigEndian.AppendUint32(append([]byte(nil), l.Extensions...), sum(l))
		with[i] = &e
	}
	return c.write("write the Raft log", func() error { return c.logs.StoreLogs(with) })
}

// DeleteRange implements raft.LogStore.
func (c *checked) DeleteRange(from, to uint64) error {
	return c.write("truncate the Raft log", func() error { return c.logs.DeleteRange(from, to) })
}

// Set implements raft.StableStore, as do the next three methods.
func (c *checked) Set(key, val []byte) error {
	return c.write("write Raft state", func() error { return c.stable.Set(key, val) })
}

func (c *checked) SetUint64(key []byte, val uint64) error {
	return c.write("write Raft state", func() error { return c.stable.SetUint64(key, val) })
}

func (c *checked) Get(key []byte) ([]byte, error)       { return c.stable.Get(key) }
func (c *checked) GetUint64(key []byte) (uint64, error) { return c.stable.GetUint64(key) }

// write is writeUnsynced for a write that ends with a sync, and so shows the speed of the disk.
func (c *checked) write(what string, fn func() error) error {
	return c.writeUnsynced(what, func() error { return c.meter.measure(fn) })
}

// writeUnsynced calls fn, and stops the node if fn fails, or hangs while the node must not wait.
func (c *checked) writeUnsynced(what string, fn func() error) error {
	if err := c.failed.Load(); err != nil {
		return *err
	}
	defer c.watch(what, c.hang)()
	if err := fn(); err != nil {
		return c.stop(fmt.Errorf("%s: %w", what, err))
	}
	return nil
}

// watch starts the watchdog of a disk operation. After the timeout it checks every second whether the node must stop,
// until done is called.
func (c *checked) watch(what string, timeout time.Duration) (done func()) {
	began := time.Now()
	ctx, cancel := context.WithCancel(context.Background())
	watchdog := time.AfterFunc(timeout, func() {
		for c.mustNotWait != nil && !c.mustNotWait() {
			if backoff.Sleep(ctx, time.Second) != nil {
				return
			}
		}
		if ctx.Err() == nil {
			_ = c.stop(fmt.Errorf("%s: %w for %v", what, ErrHung, time.Since(began).Round(time.Second)))
		}
	})
	return func() {
		watchdog.Stop()
		cancel()
	}
}

// stop stops the node and returns err. Only the first error is passed to the fatal callback.
func (c *checked) stop(err error) error {
	if c.failed.CompareAndSwap(nil, &err) {
		c.fatal(err)
	}
	return err
}
