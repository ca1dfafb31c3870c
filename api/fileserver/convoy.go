package fileserver

import (
	"runtime"
	"sync"
	"time"

	"loggia/gallery"
)

const (
	// A download that leads pauses after each block for 1/pauseShare of the time that the block took, up to maxPause.
	pauseShare = 4
	maxPause   = 100 * time.Millisecond
	// convoyReach is the distance, in multiples of File.ShareDistance, beyond which a download is left behind.
	convoyReach = 16
)

// convoyKey identifies the downloads that read the same data at a similar cost.
type convoyKey struct {
	disk           gallery.DiskID
	etag, encoding string
}

// convoys keeps concurrent downloads of a file close enough together to share the read cache. Leaders only slow down
// and never wait for another download, so a slow or stalled client falls out of reach.
type convoys struct {
	mu      sync.Mutex
	offsets map[convoyKey]map[*bodyWriter]int64
}

// advance records the offset of a download and reports whether it should let others catch up. That only pays off if
// the downloads outnumber the cores.
func (c *convoys) advance(w *bodyWriter, offset int64) (leads bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := w.convoyKey()
	distance := w.download.ShareDistance
	members := c.offsets[key]
	if members == nil {
		members = map[*bodyWriter]int64{}
		c.offsets[key] = members
	}
	members[w] = offset
	near := 0
	for _, other := range members {
		if ahead := offset - other; max(ahead, -ahead) < convoyReach*distance {
			near = near + 1
			leads = leads || ahead > distance
		}
	}
	return leads && near > runtime.GOMAXPROCS(0)
}

func (c *convoys) leave(w *bodyWriter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := w.convoyKey()
	delete(c.offsets[key], w)
	if len(c.offsets[key]) == 0 {
		delete(c.offsets, key)
	}
}

func (w *bodyWriter) convoyKey() convoyKey {
	return convoyKey{w.download.Disk, w.download.ETag, w.encoding}
}
