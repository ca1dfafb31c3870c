package diskspace

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"loggia/internal/chunkcache"
	"loggia/internal/digest"
	"loggia/internal/hostfs"
)

const unit = 4 << 10

// disk is a file system of 100 units, with a cache that an earlier run has filled with 40.
type disk struct {
	*Meter
	root  string
	other int64 // units of other files
	// deferred means that deleted files stay allocated.
	deferred bool
}

func chunkOf(n int) []chunkcache.Chunk {
	data := bytes.Repeat([]byte{byte(n)}, unit)
	return []chunkcache.Chunk{{ID: digest.Of(data), Data: data}}
}

func newDisk(t *testing.T, other int64) *disk {
	d := &disk{root: t.TempDir(), other: other}
	dir := filepath.Join(d.root, "cache")
	earlier := chunkcache.At(dir, 50*unit)
	for n := range 40 {
		if err := earlier.Put(t.Context(), chunkOf(n)); err != nil {
			t.Fatal(err)
		}
	}
	d.Meter = New(dir, chunkcache.At(dir, 50*unit))
	d.SpaceOf = func(string) (hostfs.Space, error) {
		cached := d.cached()
		if d.deferred {
			cached = 40
		}
		return hostfs.Space{Total: 100 * unit, Free: (100 - d.other - cached) * unit}, nil
	}
	return d
}

func (d *disk) cached() int64 {
	files, _ := filepath.Glob(filepath.Join(d.dir, "chunks/*/*"))
	return int64(len(files))
}

func (d *disk) available() int64 {
	space, _ := d.Available(d.root)
	return space.Free / unit
}

func TestCacheGivesUpOnlyWhatAWriteNeeds(t *testing.T) {
	for _, c := range []struct {
		name                 string
		write, reserve, want int64
	}{
		{"it fits beside the cache", 20, 0, 40},
		{"it needs some of the cache", 34, 0, 18}, // 70 - 34 - 16, less 10%
		{"it needs all of the cache", 70, 0, 0},
		{"it cannot fit", 71, 0, 40},
		{"a store's reserve stays free", 10, 30, 27},
	} {
		d := newDisk(t, 30)
		d.SetReserve(d.root, c.reserve*unit)
		before := d.available()
		d.MakeRoom(d.root, c.write*unit)()
		if before != 70 || d.available() != 70 || d.cached() != c.want {
			t.Errorf("%s: %d and then %d available, %d cached; want 70 and %d", c.name, before, d.available(), d.cached(), c.want)
		}
	}
}

func TestCacheDoesNotRefillPromisedSpace(t *testing.T) {
	d := newDisk(t, 30)
	done := d.MakeRoom(d.root, 60*unit)
	if err := d.CachePut(t.Context(), chunkOf(99)); !errors.Is(err, ErrNotCached) || d.cached() > 0 {
		t.Errorf("%d cached: %v", d.cached(), err)
	}
	done()
	if err := d.CachePut(t.Context(), chunkOf(99)); err != nil {
		t.Error(err)
	}
	d.other = 90
	if err := d.CachePut(t.Context(), nil); err == nil || errors.Is(err, ErrNotCached) {
		t.Errorf("a nearly full file system is not reported: %v", err)
	}
}

func TestCacheWaitsForDeferredDeletions(t *testing.T) {
	d := newDisk(t, 50)
	d.deferred = true
	for range 5 {
		d.MakeRoom(d.root, 4*unit)()
	}
	if d.cached() != 27 {
		t.Errorf("%d cached, want the 27 of one eviction", d.cached())
	}
}

func TestOnlyACacheThatCanShrinkCounts(t *testing.T) {
	d := newDisk(t, 30)
	pins := filepath.Join(d.dir, "pins")
	if err := errors.Join(os.Remove(pins), os.WriteFile(pins, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if err := d.CachePut(t.Context(), nil); err == nil || d.available() != 30 {
		t.Errorf("%d available beside a broken cache: %v", d.available(), err)
	}

	d = newDisk(t, 30)
	if err := chunkcache.Discard(d.dir); err != nil || d.cached() > 0 || d.available() != 70 {
		t.Errorf("%d available beside a deleted cache: %v", d.available(), err)
	}

	d = newDisk(t, 30)
	another := *d.device.Load() + 1
	d.device.Store(&another)
	if d.MakeRoom(d.root, 60*unit)(); d.cached() != 40 {
		t.Errorf("a cache on another file system has shrunk to %d", d.cached())
	}
}
