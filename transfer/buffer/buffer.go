package buffer

import "loggia/internal/admission"

// Buffer is memory borrowed from a Pool. It has one owner at a time, and ownership can be transferred.
type Buffer struct {
	pool   *Pool
	slot   *admission.Slot
	memory []byte // nil once released
	n      int
}

// Bytes returns the buffer's memory. Its length and capacity are the requested size. It must not be used after Release.
func (b *Buffer) Bytes() []byte { return b.memory[:b.n:b.n] }

// Exchange swaps the buffer's memory with *spare, and first replaces *spare with new memory if their lengths differ.
// The old contents are then in *spare. This lets the caller reorder data with a single copy and without taking more
// from the pool.
func (b *Buffer) Exchange(spare *[]byte) {
	if len(*spare) != len(b.memory) {
		*spare = allocate(len(b.memory))
	}
	b.memory, *spare = *spare, b.memory
}

// Release returns the buffer to its pool. A second call panics, because it could give the same memory to two owners.
// Releasing a nil Buffer does nothing.
func (b *Buffer) Release() {
	if b == nil {
		return
	}
	p := b.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if b.memory == nil {
		panic("buffer: released twice")
	}
	memory := b.memory
	b.memory = nil
	p.put(memory)
	b.slot.Release()
}
