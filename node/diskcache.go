package node

import (
	"cmp"
	"fmt"
	"path/filepath"

	"loggia/api/v1"
	"loggia/internal/chunkcache"
	"loggia/internal/failure"
	"loggia/node/data/diskcache"
	"loggia/node/health"
)

// newDiskCache returns nil if no disk cache is configured.
func (n *Node) newDiskCache() *diskcache.Cache {
	defaultDir := filepath.Join(n.config.Data, "read-cache")
	if n.config.DiskCache.Size == 0 { // nothing else would ever free what an earlier run has cached
		if err := chunkcache.Discard(defaultDir); err != nil {
			n.log.Warn("failed to delete the disk cache, which is turned off", "directory", defaultDir, "error", err)
		}
	}
	cache := diskcache.New(diskcache.Options{
		Dir:  cmp.Or(n.config.DiskCache.Path, defaultDir),
		Size: int64(n.config.DiskCache.Size),
		Log:  n.logger("reading"),
	})
	n.metrics.MustRegister(cache.Collectors()...)
	return cache
}

// diskCacheHealth reports a disk cache that does not work.
type diskCacheHealth struct{ n *Node }

// Problems implements health.Source.
func (h diskCacheHealth) Problems() []v1.Problem {
	err := h.n.diskCache.Err()
	if err == nil {
		return nil
	}
	return []v1.Problem{h.n.problem(health.DiskCache,
		fmt.Sprintf("the disk cache of the node in %s does not work: %s", h.n.id.Region, failure.Detailed(err)),
		"Check the mount, the owner and the free space of disk_cache.path.")}
}
