package node

import (
	"loggia/transfer/buffer"
	"loggia/transfer/codec"
	"loggia/transfer/frame"
)

// memory divides the node's transfer budget into three pools: packs being filled, arriving frames, and reads from
// stores. Waiting goes in one direction only, which rules out deadlock. The holder of an arriving frame may wait for a
// pack or for another node's read. A read never waits for another pool.
type memory struct {
	packs, scratch, reads *buffer.Pool
	encoder               *codec.Encoder
	decoder               *codec.Decoder
}

// The pools' shares of the budget, and the number of codec workers. More workers than cores do not help.
const (
	packShare    = 0.5
	readShare    = 0.3
	codecWorkers = 2

	// importBuffers is the memory of imports in bytes, allocated while one runs. It is separate from the upload pools,
	// because an import waits for its own upload and must not hold the buffers that the upload needs.
	importBuffers = 32 << 20
)

func newMemory(budget int64) (*memory, error) {
	packs, reads := int64(float64(budget)*packShare), int64(float64(budget)*readShare)
	m := &memory{packs: buffer.New(packs), reads: buffer.New(reads), scratch: buffer.New(budget - packs - reads)}
	var err error
	if m.encoder, err = codec.NewEncoder(codecWorkers, frame.MaxPlain); err != nil {
		return nil, err
	}
	m.decoder, err = codec.NewDecoder(codecWorkers)
	return m, err
}
