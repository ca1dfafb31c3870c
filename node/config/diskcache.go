package config

// DiskCache configures the read cache's tier on local disk.
type DiskCache struct {
	Size Bytes  `yaml:"size"` // space for image data that clients read through this node; default 0, which turns it off
	Path string `yaml:"path"` // directory of the cache; default read-cache in the data directory
}

const (
	minDiskCache = 16 << 20 // room for a few of the largest frames
	maxDiskCache = 1 << 40  // an eviction lists all files
)

func (c DiskCache) validate(bad func(string, string, ...any)) {
	switch {
	case c.Size == 0 && c.Path != "":
		bad("disk_cache.path", "%q: has no effect without disk_cache.size; set a size, such as 20GiB, or remove the path", c.Path)
	case c.Size != 0 && (c.Size < minDiskCache || c.Size > maxDiskCache):
		bad("disk_cache.size", "%d bytes: must be from 16 MiB to 1 TiB, or 0 for no cache", c.Size)
	}
}
