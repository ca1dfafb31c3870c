package diskformat

import "fmt"

const (
	vdiMagic     = "\x7f\x10\xda\xbe"
	vdiDynamic   = 1
	vdiFixed     = 2
	vdiZeroBlock = 0xfffffffe // this entry and the one above it (unallocated) read as zeros
	vdiMaxBlock  = 256 << 20
	vdiMaxBlocks = 32 << 20 // 32 TiB in the usual 1 MiB blocks
)

// Offsets of the fields of a version 1 header.
const (
	vdiVersionAt    = 0x44
	vdiTypeAt       = 0x4c
	vdiMapAt        = 0x154
	vdiDataAt       = 0x158
	vdiSectorSizeAt = 0x168
	vdiDiskSizeAt   = 0x170
	vdiBlockSizeAt  = 0x178
	vdiBlockExtraAt = 0x17c
	vdiBlocksAt     = 0x180
)

// vdi is a fixed or dynamic VirtualBox disk. Its block map is read on demand, a page at a time.
type vdi struct {
	src             Source
	holes           holeCache
	size, blockSize int64
	mapAt, dataAt   int64
	table           *pages
}

func openVDI(src Source, o Options) (Disk, error) {
	d := &vdi{src: src, table: newPages(src, tablePage)}
	if err := d.readHeader(o); err != nil {
		return nil, fmt.Errorf("vdi header: %w", err)
	}
	if err := d.check(); err != nil {
		return nil, fmt.Errorf("vdi block map: %w", err)
	}
	return d, nil
}

func (d *vdi) readHeader(o Options) error {
	b := make([]byte, SectorSize)
	if err := readFull(d.src, b, 0); err != nil {
		return err
	}

	d.size, d.blockSize = int64(le64(b, vdiDiskSizeAt)), int64(le32(b, vdiBlockSizeAt))
	d.mapAt, d.dataAt = int64(le32(b, vdiMapAt)), int64(le32(b, vdiDataAt))
	switch kind := le32(b, vdiTypeAt); {
	case le32(b, vdiVersionAt)>>16 != 1:
		return refuse(ErrUnsupported, "version %#08x: must be 1.x", le32(b, vdiVersionAt))
	case kind != vdiDynamic && kind != vdiFixed:
		return refuse(ErrExternal, "image_type %d: must be 1 (dynamic) or 2 (fixed): "+
			"merge the snapshot with VBoxManage clonemedium", kind)
	case le32(b, vdiSectorSizeAt) != SectorSize:
		return refuse(ErrUnsupported, "sector_size %d: must be %d", le32(b, vdiSectorSizeAt), SectorSize)
	case le32(b, vdiBlockExtraAt) != 0:
		return refuse(ErrUnsupported, "block_extra %d: must be 0", le32(b, vdiBlockExtraAt))
	case d.blockSize < SectorSize || d.blockSize > vdiMaxBlock || d.blockSize&(d.blockSize-1) != 0:
		return refuse(ErrInconsistent, "block_size %d: must be a power of two from %d to %d",
			d.blockSize, SectorSize, vdiMaxBlock)
	case d.mapAt%SectorSize != 0 || d.dataAt%SectorSize != 0 || d.mapAt == 0:
		return refuse(ErrInconsistent, "offset_bmap %d, offset_data %d: must be positive multiples of %d",
			d.mapAt, d.dataAt, SectorSize)
	}

	if d.size > 0 && d.size < o.MaxSize { // VBoxManage convertfromraw keeps an odd length
		d.size = roundUp(d.size, SectorSize)
	}
	if err := checkSize("disk_size", d.size, o); err != nil {
		return err
	}

	if n := int64(le32(b, vdiBlocksAt)); n < d.blocks() || n > vdiMaxBlocks {
		return refuse(ErrInconsistent, "blocks_in_image %d: must cover the disk's %d blocks and be at most %d",
			n, d.blocks(), vdiMaxBlocks)
	}
	if d.dataAt < d.mapAt+4*d.blocks() {
		return refuse(ErrInconsistent, "offset_data %d: must be after the block map", d.dataAt)
	}
	return nil
}

func (d *vdi) blocks() int64 { return (d.size + d.blockSize - 1) / d.blockSize }

// check verifies that every block is inside the file and is used once.
func (d *vdi) check() error {
	used := newClaims(max(d.src.Size()-d.dataAt, 0), d.blockSize) // relative to the data area
	cursor := &vdiCursor{d: d}
	for off := int64(0); off < d.size; off += d.blockSize {
		r, err := cursor.run(off)
		if err == nil && r.kind == plain {
			err = used.claim(r.host-d.dataAt, d.blockSize, min(d.blockSize, d.size-off))
		}
		if err != nil {
			return fmt.Errorf("block %d: %w", off/d.blockSize, err)
		}
	}
	return nil
}

func (d *vdi) Size() int64    { return d.size }
func (d *vdi) Format() Format { return VDI }
func (d *vdi) Close() error   { return nil }

func (d *vdi) ReadAt(p []byte, off int64) (int, error) {
	return readRuns(&vdiCursor{d: d}, d.src, p, off, d.size)
}

func (d *vdi) NextData(off int64) (start, end int64, err error) {
	return d.holes.nextRun(&vdiCursor{d: d}, d.src, off, d.size)
}

// vdiCursor is the mapper of one call.
type vdiCursor struct {
	d    *vdi
	view pageView
}

func (c *vdiCursor) run(off int64) (run, error) {
	block := off / c.d.blockSize
	in := off % c.d.blockSize
	b, err := c.view.at(c.d.table, c.d.mapAt+4*block, 4)
	if err != nil {
		return run{}, err
	}
	entry := int64(le32(b, 0))
	if entry >= vdiZeroBlock {
		return run{kind: zeros, n: c.d.blockSize - in}, nil
	}
	return run{kind: plain, n: c.d.blockSize - in, host: c.d.dataAt + entry*c.d.blockSize + in}, nil
}

// unpack implements mapper. A VDI has no compressed blocks.
func (c *vdiCursor) unpack([]byte, run) error { return ErrUnsupported }
