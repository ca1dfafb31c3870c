package diskformat

import (
	"encoding/binary"
	"io"
	"sync"
)

// Offsets of the regions of a written VHDX. Payload blocks follow the block allocation table.
const (
	vhdxLogAt      = 1 * vhdxMiB
	vhdxMetadataAt = 2 * vhdxMiB
	vhdxTableAt    = 3 * vhdxMiB
)

// vhdxWriteBlocks limits the number of blocks. Disks above 1 TiB get blocks larger than 1 MiB.
const vhdxWriteBlocks = 1 << 20

// vhdxLayout is a dynamic VHDX whose blocks are stored in disk order.
type vhdxLayout struct {
	vhdxParameters
	id [16]byte

	mu     sync.RWMutex
	blocks []uint32 // file offset in MiB, 0 for a block of zeros
	next   int64    // file offset of the next block
	last   int64    // the highest block added
}

func newVHDXLayout(size int64, id [16]byte) (Layout, error) {
	if err := checkSize("vhdx: size", size, Options{MaxSize: DefaultMaxSize}); err != nil {
		return nil, err
	}
	l := &vhdxLayout{vhdxParameters: vhdxParameters{size: size, blockSize: vhdxMinBlock}, id: id}
	for size > l.blockSize*vhdxWriteBlocks {
		l.blockSize *= 2
	}
	l.blocks = make([]uint32, roundUp(size, l.blockSize)/l.blockSize)
	l.next = vhdxTableAt + l.tableLength()
	return l, nil
}

// entryAt is the offset of a block's entry in the table, which also has entries for sector bitmaps.
func (l *vhdxLayout) entryAt(block int) int64 {
	return (int64(block) + int64(block)/l.chunkRatio()) * vhdxEntrySize
}

func (l *vhdxLayout) tableLength() int64 { return roundUp(l.entryAt(len(l.blocks)), vhdxMiB) }
func (l *vhdxLayout) Name() string       { return string(OutputVHDX) }
func (l *vhdxLayout) Unit() int64        { return l.blockSize }

func (l *vhdxLayout) Add(at, n int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := at / l.blockSize; i <= (at+n-1)/l.blockSize; i++ {
		switch {
		case l.blocks[i] != 0:
		case i < l.last:
			return errDescends(at)
		default:
			l.last = i
			l.blocks[i] = uint32(l.next / vhdxMiB)
			l.next += l.blockSize
		}
	}
	return nil
}

func (l *vhdxLayout) Place(at int64) (off, n int64, ok bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	i := at / l.blockSize
	in := at % l.blockSize
	n = min(l.blockSize-in, l.size-at)
	if l.blocks[i] == 0 {
		return 0, n, false
	}
	return int64(l.blocks[i])*vhdxMiB + in, n, true
}

func (l *vhdxLayout) Finish(w io.WriterAt) (int64, error) {
	table := make([]byte, l.entryAt(len(l.blocks)))
	for i, mib := range l.blocks {
		entry := uint64(vhdxZero)
		if mib != 0 {
			entry = uint64(mib)*vhdxMiB | vhdxFullyPresent
		}
		binary.LittleEndian.PutUint64(table[l.entryAt(i):], entry)
	}
	for _, part := range []struct {
		at int64
		b  []byte
	}{
		{0, []byte(vhdxFileMagic)},
		{vhdxHeaders[0], l.header(1)}, {vhdxHeaders[1], l.header(2)},
		{vhdxRegionTables[0], l.regionTable()}, {vhdxRegionTables[1], l.regionTable()},
		{vhdxMetadataAt, l.metadata()}, {vhdxTableAt, table},
	} {
		if _, err := w.WriteAt(part.b, part.at); err != nil {
			return 0, err
		}
	}
	return l.next, nil
}

func (l *vhdxLayout) header(sequence uint64) []byte {
	le := binary.LittleEndian
	b := make([]byte, vhdxHeaderLength)
	copy(b, vhdxHeaderMagic)
	le.PutUint64(b[8:], sequence)
	copy(b[16:], l.id[:])         // FileWriteGuid
	copy(b[32:], l.id[:])         // DataWriteGuid
	le.PutUint16(b[66:], 1)       // Version
	le.PutUint32(b[68:], vhdxMiB) // LogLength
	le.PutUint64(b[72:], vhdxLogAt)
	le.PutUint32(b[4:], vhdxSum(b))
	return b
}

func (l *vhdxLayout) regionTable() []byte {
	le := binary.LittleEndian
	b := make([]byte, vhdxRegionLength)
	put := func(entry []byte, id vhdxGUID, offset, length int64) {
		copy(entry, id[:])
		le.PutUint64(entry[16:], uint64(offset))
		le.PutUint32(entry[24:], uint32(length))
		le.PutUint32(entry[28:], 1) // Required
	}
	copy(b, vhdxRegionMagic)
	le.PutUint32(b[8:], 2) // EntryCount
	put(b[16:], vhdxBAT, vhdxTableAt, l.tableLength())
	put(b[48:], vhdxMetadata, vhdxMetadataAt, vhdxMiB)
	le.PutUint32(b[4:], vhdxSum(b))
	return b
}

func (l *vhdxLayout) metadata() []byte {
	const virtualDisk, required = 2, 4
	le := binary.LittleEndian
	b := make([]byte, vhdxMetadataLength)
	items := []struct {
		id    vhdxGUID
		flags uint32
		value []byte
	}{
		{vhdxFileParameters, required, le.AppendUint64(nil, uint64(l.blockSize))}, // the upper half is flags: none
		{vhdxDiskSize, virtualDisk | required, le.AppendUint64(nil, uint64(l.size))},
		{vhdxDiskID, virtualDisk | required, l.id[:]},
		{vhdxLogicalSector, virtualDisk | required, le.AppendUint32(nil, SectorSize)},
		{vhdxPhysicalSector, virtualDisk | required, le.AppendUint32(nil, SectorSize)},
	}
	copy(b, vhdxMetadataMagic)
	le.PutUint16(b[10:], uint16(len(items)))
	for i, item := range items {
		entry := b[32+32*i:]
		copy(entry, item.id[:])
		le.PutUint32(entry[16:], uint32(len(b)))
		le.PutUint32(entry[20:], uint32(len(item.value)))
		le.PutUint32(entry[24:], item.flags)
		b = append(b, item.value...)
	}
	return b
}
