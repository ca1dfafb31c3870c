package node

import (
	"loggia/transfer/buffer"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
)

// memory divides the node's transfer budget into three pools: packs being filled, arriving frames, and reads from
// stores. Waiting goes in one direction only, which rules out deadlock. The holder of an arriving frame may wait for a
// pack or for another node's read. A read never waits for another pool. All three can borrow spare memory, for which
// nobody waits.
type memory struct {
	packs, scratch, reads *buffer.Pool
	encoder               *codec.Encoder
	decoder               *codec.Decoder
}

// The pools' shares of the budget, and the number of codec workers. There is one worker per core, but no more than one
// per budgetPerCodec bytes of the budget, and never fewer than minCodecWorkers.
const (
	packShare       = 0.5
	readShare       = 0.3
	minCodecWorkers = 2
	budgetPerCodec  = 5 << 20

	// importBuffers is the memory of imports in bytes, allocated while one runs. It is separate from the upload pools,
	// because an import waits for its own upload and must not hold the buffers that the upload needs.
	importBuffers = 32 << 20
)

func newMemory(budget int64, cores int, spare *buffer.Spare) (*memory, error) {
	packs := int64(float64(budget) * packShare)
	reads := int64(float64(budget) * readShare)
	m := &memory{packs: spare.NewPool(packs), reads: spare.NewClientPool(reads), scratch: spare.NewPool(budget - packs - reads)}
	codecWorkers := max(minCodecWorkers, min(cores, int(budget/budgetPerCodec)))
	var err error
	if m.encoder, err = codec.NewEncoder(codecWorkers, frame.MaxPlain); err != nil {
		return nil, err
	}
	m.decoder, err = codec.NewDecoder(codecWorkers)
	return m, err
}

// SetSpareMemory sets how many bytes of buffers transfers may use beyond memory.buffers, which helps on a link with a
// high round-trip time or on many cores. The default is 0. It returns the bytes of spare buffers that are allocated
// now.
func (n *Node) SetSpareMemory(budget int64) (held int64) {
	n.spare.SetBudget(budget)
	return n.spare.Held()
}
