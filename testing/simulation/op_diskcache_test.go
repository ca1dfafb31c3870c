//go:build full

package simulation

import "path/filepath"

func init() {
	register(operation{"damage a disk cache", 3, (*sim).damageDiskCache})
}

// withDiskCaches gives the nodes of 2 in 3 seeds a disk cache. The model's reads then show that a hit is no way around a
// revocation, a deletion or a disabled key.
func withDiskCaches(seed uint64) func(*machine, *region) {
	return func(m *machine, _ *region) {
		if seed%3 != 0 {
			m.conf.DiskCache = diskCacheOf(m)
		}
	}
}

func (s *sim) damageDiskCache() {
	m, fault := pick(s, s.nodes), pick(s, cacheFaults)
	if dir := m.conf.DiskCache.Path; dir != "" {
		s.note("FAULT: %s is %s", filepath.Base(dir), fault.name)
		fault.apply(dir)
	}
}
