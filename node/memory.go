package node

import (
	"loggia/internal/budget"
	"loggia/node/config"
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

// The reserves let small disks pass while the packs for a slow store, and the frames that wait for them, fill their pools.
const (
	packReserve    = 4 << 20
	scratchReserve = 2 << 20 // for one batch of an upload
)

// limitsOf returns the table that sizes a node's pools, caches and queues. A simulated node ignores the machine's memory.
func limitsOf(m config.Memory, w World) budget.Node {
	s := budget.NodeSettings{Memory: int64(m.Limit), Buffers: int64(m.Buffers), ReadCache: int64(m.ReadCache), Cores: w.budget.Cores()}
	if chosen := m.LimitGiven() || m.Limit != budget.NodeLimit; !chosen {
		s.Memory = budget.Usual
		if w.budget != nil {
			s.Memory = budget.ProcessMemory()
		}
	}
	return budget.ForNode(s)
}

func newMemory(limits budget.Node, spare *buffer.Spare) (*memory, error) {
	m := &memory{packs: spare.NewPool(limits.Packs), reads: spare.NewClientPool(limits.Reads), scratch: spare.NewPool(limits.Scratch)}
	m.packs.SetReserve(packReserve)
	m.scratch.SetReserve(scratchReserve)
	var err error
	if m.encoder, err = codec.NewEncoder(limits.CodecWorkers, frame.MaxPlain); err != nil {
		return nil, err
	}
	m.decoder, err = codec.NewDecoder(limits.CodecWorkers)
	return m, err
}

// SetSpareMemory sets how many bytes of buffers transfers may use beyond memory.buffers, which helps on a link with a
// high round-trip time or on many cores. The default is 0. It returns the bytes of spare buffers that are allocated
// now.
func (n *Node) SetSpareMemory(budget int64) (held int64) {
	n.spare.SetBudget(budget)
	return n.spare.Held()
}

// ServesCrowd reports whether many clients read through the node. Their garbage then fills whatever memory limit is set.
func (n *Node) ServesCrowd() bool { return n.reader.ServesCrowd() }
