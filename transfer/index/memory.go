package index

import (
	"slices"
	"sync"

	"loggia/transfer/chunk"
	"loggia/transfer/idmap"
	"loggia/transfer/pack"
)

// Memory is an index of packs that no segment lists yet. It uses about 150 bytes per chunk, so its owner must move the
// packs to a segment before it grows large. It is safe for concurrent use.
type Memory struct {
	mu     sync.RWMutex
	packs  []Listed
	frames []memoryFrame
	chunks idmap.Map[uint32] // index into frames
	count  int               // chunks listed
}

// Listed is a pack with its directory.
type Listed struct {
	Pack
	Directory *pack.Directory
}

type memoryFrame struct {
	pack int
	at   *pack.Frame
}

func NewMemory() *Memory { return &Memory{} }

// Add indexes one pack. The caller must not modify dir afterwards.
func (m *Memory) Add(p Pack, dir *pack.Directory) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range dir.Frames {
		f := &dir.Frames[i]
		for _, ref := range f.Chunks {
			m.chunks.Set(ref.ID, uint32(len(m.frames)))
		}
		m.count += len(f.Chunks)
		m.frames = append(m.frames, memoryFrame{pack: len(m.packs), at: f})
	}
	m.packs = append(m.packs, Listed{p, dir})
}

// Chunks returns the number of chunks in all packs, including duplicates.
func (m *Memory) Chunks() int {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.count
}

// Lookup implements Index. It never returns an error.
func (m *Memory) Lookup(id chunk.ID) (Location, bool, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	n, ok := m.chunks.Get(id)
	if !ok {
		return Location{}, false, nil
	}
	f := m.frames[n]
	p := m.packs[f.pack]
	offset, length, _ := find(id, f.at.Chunks)
	return Location{
		Kind:        p.Kind,
		Epoch:       p.Epoch,
		Pack:        p.ID,
		PackSize:    p.Size,
		FrameID:     f.at.ID,
		FrameOffset: f.at.Offset,
		FrameStored: f.at.Stored,
		FramePlain:  f.at.Plain,
		PlainOffset: offset,
		Length:      length,
		source:      m,
		frame:       n,
	}, true, nil
}

func (m *Memory) frameChunks(n uint32) ([]chunk.Ref, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return m.frames[n].at.Chunks, nil
}

// All returns every pack, in the order they were added.
func (m *Memory) All() []Listed {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return slices.Clone(m.packs)
}
