package consensus

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"time"

	"loggia/internal/backoff"
)

const (
	// A disk is slow once syncStreak synced writes in a row have each taken slowSync, over a period of slowPeriod. It
	// stays so until as many in a row are faster.
	slowSync   = time.Second
	syncStreak = 3
	slowPeriod = 10 * time.Second

	diskTestInterval = 2 * time.Second
	diskTestFile     = "disk-test"
)

// Disk describes how the disk with the Raft log performs.
type Disk struct {
	Pending time.Duration // the age of the oldest write that has not returned
	Slow    time.Duration // how long a synced write takes while the disk is slow, and otherwise 0
}

// Disk returns the condition of this node's disk.
func (n *Node) Disk() Disk { return n.stores.meter.read() }

// diskMeter times the synced writes to a disk. The zero value is ready for use, and is safe for concurrent use.
type diskMeter struct {
	mu      sync.Mutex
	pending map[*time.Time]bool // by their starts

	slow, fast int       // the length of the current streak; one of them is 0
	slowSince  time.Time // when the streak of slow writes began
	slowUntil  time.Time // when the last slow write ended
	verdict    time.Duration
}

// measure runs a write that ends with a sync.
func (m *diskMeter) measure(write func() error) error {
	began := time.Now()
	m.mu.Lock()
	if m.pending == nil {
		m.pending = map[*time.Time]bool{}
	}
	m.pending[&began] = true
	m.mu.Unlock()

	err := write()

	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.pending, &began)
	m.noteLocked(began)
	return err
}

func (m *diskMeter) noteLocked(began time.Time) {
	switch took := time.Since(began); {
	case took < slowSync:
		m.slow = 0
		m.fast++
		if m.fast >= syncStreak {
			m.verdict = 0
		}
	case began.Before(m.slowUntil): // one pause of the disk delays all writes that are under way
	default:
		if m.slow == 0 {
			m.slowSince = began
		}
		m.fast = 0
		m.slow++
		m.slowUntil = time.Now()
		if m.slow >= syncStreak && time.Since(m.slowSince) >= slowPeriod {
			m.verdict = took
		}
	}
}

func (m *diskMeter) read() Disk {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := Disk{Slow: m.verdict}
	for began := range m.pending {
		d.Pending = max(d.Pending, time.Since(*began))
	}
	return d
}

// inDoubt reports whether the disk is slow or may be, and no write is under way that would show more.
func (m *diskMeter) inDoubt() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return (m.slow > 0 || m.verdict > 0) && len(m.pending) == 0
}

// testDisk writes a test file while the disk is in doubt, until the node closes. An idle node would otherwise keep the
// verdict of its last writes.
func (n *Node) testDisk() {
	for n.stores.dir != "" && backoff.Sleep(n.ctx, diskTestInterval) == nil {
		if n.stores.meter.inDoubt() && n.stores.failed.Load() == nil {
			// Only the time counts. A full or failing disk has other signs.
			_ = n.stores.meter.measure(func() error { return syncTestFile(filepath.Join(n.stores.dir, diskTestFile)) })
		}
	}
}

func syncTestFile(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(make([]byte, 4096))
	return errors.Join(err, file.Sync(), file.Close(), os.Remove(path))
}

// mustNotWait reports whether a node whose disk does not respond has to stop (C3). A leader goes on sending heartbeats,
// so no other is elected until it exits. That helps only if the other voters form a quorum. The exit of any other node
// would end no outage.
func (n *Node) mustNotWait() bool {
	if n.stores.log != nil && n.stores.log.damaged.Load() {
		return true // bbolt keeps its lock after a panic on a damaged page, so the wait may never end
	}
	return n.stores.raft.Load() != nil && n.IsLeader() && n.othersHaveQuorum()
}
