package config

import "path/filepath"

// IndexCache configures where a node keeps the indexes of its region's stores.
type IndexCache struct {
	// directory that only this node uses, with 2.3 GB for each TB of unique data; default cache in the data directory
	Path string `yaml:"path"`
}

func (c IndexCache) validate(data, diskCache string, bad func(string, string, ...any)) {
	same := func(other string) bool { return other != "" && filepath.Clean(other) == filepath.Clean(c.Path) }
	if c.Path != "" && (same(data) || same(diskCache)) {
		bad("index_cache.path", "%q: must differ from data and disk_cache.path; name a directory of its own", c.Path)
	}
}
