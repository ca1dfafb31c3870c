package lazy

import (
	"os"
	"path/filepath"
	"testing"
)

// run is one process that uses the cache in dir. The source is online at its start.
func (m *model) run(t *testing.T, dir string, use func(*Disk)) {
	m.offline.Store(false)
	d, err := Open(t.Context(), m, Options{Root: m.root.ID(), CacheDir: dir})
	must(t, err)
	defer d.Close()
	use(d)
	d.fetches.Wait()
}

func leafFile(dir string, s span) string {
	return filepath.Join(dir, "chunks", s.ID.String()[:2], s.ID.String())
}

func TestCachedDataNeedsNoSourceAfterARestart(t *testing.T) {
	m, dir := newModel(t, 40, solid), t.TempDir()
	m.run(t, dir, func(d *Disk) {
		must(t, d.FillManifest(t.Context())) // an empty cache needs no leaves
		m.check(t, d, 7*mib, 512)
	})
	m.run(t, dir, func(d *Disk) {
		m.offline.Store(true)
		if !d.ReadCached(make([]byte, 512), 7*mib) {
			t.Error("the read has to wait")
		}
		m.check(t, d, 7*mib, 512)
	})
	m.wantCounts(t, 3, 1)
}

func TestFillManifestReplacesMissingAndCorruptLeaves(t *testing.T) {
	m, dir := newModel(t, 40, solid), t.TempDir()
	read := func(d *Disk) { m.check(t, d, 8*mib-1, 2) }
	m.run(t, dir, func(d *Disk) {
		read(d)
		d.fetches.Wait()
		must(t, os.Remove(leafFile(dir, d.outline.spans[7])))
		must(t, os.Truncate(leafFile(dir, d.outline.spans[8]), 0))
	})
	for range 2 {
		m.run(t, dir, func(d *Disk) {
			must(t, d.FillManifest(t.Context()))
			m.offline.Store(true)
			read(d)
		})
	}
	m.wantCounts(t, 3+1+3, 2+40)
}

func TestReadRestoresItsEvictedLeaf(t *testing.T) {
	m, dir := newModel(t, 40, solid), t.TempDir()
	m.run(t, dir, func(d *Disk) {
		m.check(t, d, 7*mib, 512)
		d.fetches.Wait()
		must(t, os.Remove(leafFile(dir, d.outline.spans[7])))
		d.leafUses.Clear() // as a minute later
		m.check(t, d, 7*mib, 512)
	})
	m.run(t, dir, func(d *Disk) {
		m.offline.Store(true)
		m.check(t, d, 7*mib, 512)
	})
}
