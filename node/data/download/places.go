package download

import (
	"sync"

	"loggia/gallery"
)

// The bounds of what is sent to other nodes. Each answer under way reads through some MiB of the pool; more of them
// at once than that would wait for each other with their connections idle.
const (
	maxSending = 24
	// spare is what a region may have of the places, in times of those that are free. So a region whose line is slow leaves some, which others
	// get, and all have the same number where all want more (A. K. Choudhury and E. L. Hahne, "Dynamic queue length thresholds for shared-memory
	// packet switches", 1998). A region alone has 22.
	spare = 8
)

// places are those of the answers to other nodes that are under way. They are safe for many goroutines.
type places struct {
	mu   sync.Mutex
	held map[gallery.RegionName]int
	free int
}

func newPlaces() *places { return &places{held: map[gallery.RegionName]int{}, free: maxSending} }

// take says whether one more answer may go to a region; then it is to be given back.
func (p *places) take(to gallery.RegionName) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held[to] >= spare*p.free {
		return false
	}
	p.held[to]++
	p.free--
	return true
}

func (p *places) give(to gallery.RegionName) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.free++
	if p.held[to]--; p.held[to] == 0 {
		delete(p.held, to)
	}
}
