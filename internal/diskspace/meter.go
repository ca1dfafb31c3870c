// Package diskspace decides how much space a node has on its local file systems. What the disk cache holds counts as
// available, because the cache gives it up when anything else is about to write.
package diskspace

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"loggia/internal/chunkcache"
	"loggia/internal/hostfs"
)

const (
	// locateTimeout is how long New waits for the cache's disk.
	locateTimeout = 3 * time.Second
	// settleTime is how long a file system may take to show deleted files as free, as ZFS and btrfs do. Evicting again
	// within that time would empty the cache for nothing.
	settleTime = 10 * time.Second
)

// ErrNotCached means that CachePut has skipped its chunks, although the cache works.
var ErrNotCached = errors.New("the cache has no room for the chunks at the moment")

// Meter measures file systems, and keeps one cache from taking space that other files need. It is safe for concurrent
// use. A nil Meter has no cache.
type Meter struct {
	SpaceOf func(dir string) (hostfs.Space, error) // tests replace it before the first use

	dir   string
	cache *chunkcache.Cache

	// device is that of dir, or nil. It is remembered, so that a hung cache disk delays nobody who uses another disk.
	device     atomic.Pointer[uint64]
	reserves   sync.Map     // directory to its reserve
	promised   atomic.Int64 // bytes that are being written to the cache's file system
	unwritable atomic.Bool  // the last change of the cache has failed, so it may be unable to shrink

	changing sync.Mutex // held while the cache grows or shrinks
	settled  time.Time  // guarded by changing; see settleTime
	// frozen is the available space while changing is held. The free and the cached bytes do not add up at that time.
	frozen atomic.Pointer[hostfs.Space]
}

type reserve struct {
	device uint64
	bytes  int64
}

// New returns a Meter for the cache in dir, which may have content from an earlier run.
func New(dir string, cache *chunkcache.Cache) *Meter {
	m := &Meter{SpaceOf: hostfs.SpaceOf, dir: dir, cache: cache}
	located := make(chan struct{})
	go func() {
		m.locate()
		close(located)
	}()
	select {
	case <-located:
	case <-time.After(locateTimeout):
	}
	return m
}

func deviceOf(dir string) (uint64, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return 0, err
	}
	id, err := hostfs.Identify(dir, info)
	return id.Device, err
}

func (m *Meter) locate() {
	if device, err := deviceOf(m.dir); err == nil {
		m.device.Store(&device)
	}
}

func (m *Meter) onDevice(device uint64) bool {
	own := m.device.Load()
	return own != nil && *own == device
}

// sharesWithCache reports whether dir is on the cache's file system.
func (m *Meter) sharesWithCache(dir string) bool {
	if m == nil {
		return false
	}
	device, err := deviceOf(dir)
	return err == nil && m.onDevice(device)
}

// Available describes the file system of dir. Free includes what the cache would give up.
func (m *Meter) Available(dir string) (hostfs.Space, error) {
	if !m.sharesWithCache(dir) {
		return hostfs.SpaceOf(dir)
	}
	if space := m.frozen.Load(); space != nil {
		return *space, nil
	}
	return m.withCache(dir)
}

func (m *Meter) withCache(dir string) (hostfs.Space, error) {
	space, err := m.SpaceOf(dir)
	if held := m.cache.Used(); err == nil && held > 0 && !m.unwritable.Load() {
		space.Free = min(space.Free+held, space.Total)
		space.OutOfInodes = false
	}
	return space, err
}

// SetReserve makes the cache leave that many bytes free, if it is on the file system of dir.
func (m *Meter) SetReserve(dir string, bytes int64) {
	if device, err := deviceOf(dir); m != nil && err == nil {
		m.reserves.Store(dir, reserve{device, bytes})
	}
}

// margins returns the free bytes that the cache leaves, and those below which a writer waits for it to shrink. The cache
// may share its file system with the Raft log, so it leaves a little more than what makes a node warn of its data disk.
func (m *Meter) margins(space hostfs.Space) (usual, least int64) {
	usual = min(space.Total/100*16, 11<<30)
	least = usual / 2
	for _, value := range m.reserves.Range {
		if r := value.(reserve); m.onDevice(r.device) {
			usual, least = max(usual, r.bytes), max(least, r.bytes)
		}
	}
	return usual, least
}

// shortage is how many bytes a file system lacks once the promised ones are written. Values up to 0 mean none.
type shortage struct {
	ofUsualMargin, ofLeastMargin, ofAnySpace int64
}

func (m *Meter) shortage(dir string) shortage {
	space, err := m.SpaceOf(dir)
	if err != nil || space.Total == 0 {
		return shortage{}
	}
	left := space.Free - m.promised.Load()
	usual, least := m.margins(space)
	if space.OutOfInodes {
		return shortage{max(1, usual-left), max(1, least-left), max(1, -left)}
	}
	return shortage{usual - left, least - left, -left}
}

func (m *Meter) promise(n int64) (done func()) {
	m.promised.Add(n)
	return func() { m.promised.Add(-n) }
}

// MakeRoom shrinks the cache if it is in the way of n bytes that the caller is about to write to dir. It leaves the cache
// alone if they would not fit anyway, and the write then reports that. Call done after the write.
func (m *Meter) MakeRoom(dir string, n int64) (done func()) {
	if !m.sharesWithCache(dir) {
		return func() {}
	}
	done = m.promise(n)
	if m.shortage(dir).ofLeastMargin <= 0 || m.cache.Used() == 0 {
		return done
	}

	defer m.beginChange(dir)()
	lack := m.shortage(dir)
	available := m.frozen.Load()
	hopeless := available != nil && available.Free < n
	if lack.ofLeastMargin > 0 && !hopeless && (lack.ofAnySpace > 0 || !time.Now().Before(m.settled)) {
		_ = m.trim(context.Background(), dir, lack.ofUsualMargin) // the next CachePut reports a broken cache
	}
	return done
}

// beginChange locks the cache and freezes the available space.
func (m *Meter) beginChange(dir string) (end func()) {
	m.changing.Lock()
	if space, err := m.withCache(dir); err == nil {
		m.frozen.Store(&space)
	}
	return func() {
		m.frozen.Store(nil)
		m.changing.Unlock()
	}
}

func (m *Meter) trim(ctx context.Context, dir string, bytes int64) error {
	held := m.cache.Used()
	err := m.cache.Trim(ctx, bytes)
	m.unwritable.Store(err != nil)
	if m.cache.Used() < held && m.shortage(dir).ofUsualMargin >= bytes {
		m.settled = time.Now().Add(settleTime)
	}
	return err
}

// CachePut adds chunks to the cache. It evicts older ones to keep the margin of free space, and so should also be called
// now and then without chunks.
func (m *Meter) CachePut(ctx context.Context, chunks []chunkcache.Chunk) error {
	if err := os.MkdirAll(m.dir, 0o700); err != nil {
		return err
	}
	m.locate()
	var needed int64
	for _, chunk := range chunks {
		needed += int64(len(chunk.Data))
	}
	defer m.beginChange(m.dir)()
	if lacking := m.shortage(m.dir).ofUsualMargin; needed > 0 && lacking <= 0 && lacking+needed > m.cache.Used() {
		return ErrNotCached // not even an empty cache could take them
	}
	defer m.promise(needed)()

	if lacking := m.shortage(m.dir).ofUsualMargin; lacking > 0 && !time.Now().Before(m.settled) {
		if err := m.trim(ctx, m.dir, lacking); err != nil {
			return err
		}
	}
	if lacking := m.shortage(m.dir).ofUsualMargin; lacking > m.promised.Load() && m.cache.Used() == 0 {
		return fmt.Errorf("its file system is nearly full, and needs %d MiB more of free space", lacking>>20+1)
	} else if lacking > 0 {
		return ErrNotCached
	}
	err := m.cache.Put(ctx, chunks)
	m.unwritable.Store(err != nil && !hostfs.IsFull(err) && !errors.Is(err, chunkcache.ErrFull))
	return err
}

// CacheRoom returns the most bytes that the file system lets the cache hold now. known is false if it cannot tell.
func (m *Meter) CacheRoom() (bytes int64, known bool) {
	space, err := m.Available(m.dir)
	if err != nil || space.Total == 0 {
		return 0, false
	}
	usual, _ := m.margins(space)
	return max(0, space.Free-usual), true
}
