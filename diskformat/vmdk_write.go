package diskformat

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"sync"
)

const (
	vmdkWriteGrain        = writeCluster
	vmdkDescriptorSectors = 20
)

// The types of the markers that precede metadata in a stream.
const (
	vmdkEndMarker = iota
	vmdkTableMarker
	vmdkDirectoryMarker
	vmdkFooterMarker
)

const vmdkDescriptorTemplate = vmdkDescriptorMagic + `
version=1
CID=%08x
parentCID=ffffffff
createType="streamOptimized"

# Extent description
RW %d SPARSE "disk.vmdk"

# The Disk Data Base
#DDB

ddb.virtualHWVersion = "4"
ddb.adapterType = "lsilogic"
ddb.geometry.cylinders = "%d"
ddb.geometry.heads = "255"
ddb.geometry.sectors = "63"
`

// PackVMDK writes a disk as a stream-optimized VMDK, the form that OVAs contain. Grains of zeros are left out. The
// format limits the compressed file to 2 TiB. Each worker uses about 5 MiB, and their number does not change the output.
func PackVMDK(ctx context.Context, w io.Writer, disk Disk, deflate Deflate, workers int) error {
	if err := checkSize("vmdk: size", disk.Size(), Options{MaxSize: DefaultMaxSize}); err != nil {
		return err
	}
	compressors := sync.Pool{New: func() any { return deflate.NewZlibWriter() }}
	compress := func(grain []byte) ([]byte, bool) {
		z := compressors.Get().(resettableWriter)
		defer compressors.Put(z)
		out := bytes.NewBuffer(make([]byte, 0, len(grain)/2))
		z.Reset(out)
		_, _ = z.Write(grain) // writes to a bytes.Buffer cannot fail
		_ = z.Close()
		return out.Bytes(), true
	}
	id, err := vmdkContentID(ctx, disk, workers)
	if err != nil {
		return err
	}
	v := newVMDKWriter(w, disk.Size(), id)
	if err := packClusters(ctx, disk, workers, compress, v.add); err != nil {
		return err
	}
	return v.finish()
}

// vmdkContentID derives a CID from the guest bytes. The descriptor precedes the data, so this takes a pass of its own.
func vmdkContentID(ctx context.Context, disk Disk, workers int) (uint32, error) {
	le := binary.LittleEndian
	sum := crc32.NewIEEE()
	sum.Write(le.AppendUint64(nil, uint64(disk.Size())))
	checksum := func(grain []byte) ([]byte, bool) { return le.AppendUint32(nil, crc32.ChecksumIEEE(grain)), true }
	err := packClusters(ctx, disk, workers, checksum, func(grain int64, checksum []byte, _ bool) error {
		_, err := sum.Write(le.AppendUint64(checksum, uint64(grain)))
		return err
	})
	return min(sum.Sum32(), 0xfffffffd), err // VMware reserves the two highest values
}

// vmdkWriter writes grains in disk order, each group of 512 followed by its grain table.
type vmdkWriter struct {
	w      *bufio.Writer
	err    error // the first failure; later writes do nothing
	size   int64
	sector int64 // of the next write

	directory []byte
	table     [vmdkTableLength]byte
	group     int64 // index of table in directory, -1 before the first grain
}

func newVMDKWriter(w io.Writer, size int64, contentID uint32) *vmdkWriter {
	tables := (&vmdkHeader{size: size, grainSize: vmdkWriteGrain}).tableCount()
	v := &vmdkWriter{w: bufio.NewWriterSize(w, 1<<20), size: size, group: -1, directory: make([]byte, tables*vmdkEntrySize)}
	start := make([]byte, vmdkWriteGrain)
	copy(start, v.header(vmdkAtEnd))
	cylinders := min(max(size/SectorSize/(255*63), 1), math.MaxUint16)
	copy(start[SectorSize:], fmt.Sprintf(vmdkDescriptorTemplate, contentID, size/SectorSize, cylinders))
	v.write(start)
	return v
}

func (v *vmdkWriter) header(directorySector uint64) []byte {
	le := binary.LittleEndian
	b := make([]byte, SectorSize)
	copy(b, vmdkMagic)
	le.PutUint32(b[4:], 3) // version
	le.PutUint32(b[8:], vmdkNewlines|vmdkPacked|vmdkMarkers)
	le.PutUint64(b[12:], uint64(v.size/SectorSize))
	le.PutUint64(b[20:], vmdkWriteGrain/SectorSize)
	le.PutUint64(b[28:], 1) // sector of the descriptor
	le.PutUint64(b[36:], vmdkDescriptorSectors)
	le.PutUint32(b[44:], vmdkTableEntries)
	le.PutUint64(b[56:], directorySector)
	le.PutUint64(b[64:], vmdkWriteGrain/SectorSize) // sector of the first grain
	copy(b[73:], "\n \r\n")
	le.PutUint16(b[77:], 1) // deflate
	return b
}

// write appends b, padded to a whole sector, and returns the sector where it starts.
func (v *vmdkWriter) write(b []byte) uint32 {
	start := v.sector
	padded := roundUp(int64(len(b)), SectorSize)
	v.sector += padded / SectorSize
	if v.sector > math.MaxUint32 && v.err == nil {
		v.err = refuse(ErrTooLarge, "a VMDK file must be at most 2 TiB")
	}
	for _, part := range [][]byte{b, make([]byte, padded-int64(len(b)))} {
		if v.err == nil {
			_, v.err = v.w.Write(part)
		}
	}
	return uint32(start)
}

// writeMetadata appends a marker and b, and returns the sector where b starts.
func (v *vmdkWriter) writeMetadata(kind uint32, b []byte) uint32 {
	var marker [16]byte
	binary.LittleEndian.PutUint64(marker[:], uint64(roundUp(int64(len(b)), SectorSize)/SectorSize))
	binary.LittleEndian.PutUint32(marker[12:], kind)
	v.write(marker[:])
	return v.write(b)
}

func (v *vmdkWriter) add(grain int64, compressed []byte, _ bool) error {
	if group := grain / vmdkTableEntries; group != v.group {
		v.flushTable()
		v.group = group
	}
	b := binary.LittleEndian.AppendUint64(nil, uint64(grain*vmdkWriteGrain/SectorSize))
	b = binary.LittleEndian.AppendUint32(b, uint32(len(compressed)))
	binary.LittleEndian.PutUint32(v.table[grain%vmdkTableEntries*vmdkEntrySize:], v.write(append(b, compressed...)))
	return v.err
}

func (v *vmdkWriter) flushTable() {
	if v.group >= 0 {
		binary.LittleEndian.PutUint32(v.directory[v.group*vmdkEntrySize:], v.writeMetadata(vmdkTableMarker, v.table[:]))
		clear(v.table[:])
	}
}

func (v *vmdkWriter) finish() error {
	v.flushTable()
	directory := v.writeMetadata(vmdkDirectoryMarker, v.directory)
	v.writeMetadata(vmdkFooterMarker, v.header(uint64(directory)))
	v.writeMetadata(vmdkEndMarker, nil)
	if v.err != nil {
		return v.err
	}
	return v.w.Flush()
}
