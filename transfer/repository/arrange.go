package repository

import "sync"

// arranging holds the one spare buffer of the process into which packs are reordered. One is enough, because reordering
// a pack takes 1 to 2 ms. The pack's old buffer becomes the next spare.
var arranging struct {
	sync.Mutex
	spare []byte
}

// arrange sorts the pack's frames by lane before upload. The caller must hold the Writer's mu.
func (p *openPack) arrange() {
	if p.builder.Arranged() {
		return
	}
	arranging.Lock()
	defer arranging.Unlock()
	p.buf.Exchange(&arranging.spare)
	moved := p.builder.Arrange(p.buf.Bytes())
	for i := range p.frames {
		p.frames[i].Offset = moved[p.frames[i].ID]
	}
}
