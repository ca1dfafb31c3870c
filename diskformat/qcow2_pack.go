package diskformat

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
)

// Compressor compresses clusters. It must be safe for concurrent use.
type Compressor interface {
	// Compress appends src to dst as one zstd frame and returns true. If src is better stored uncompressed, it returns
	// dst unchanged and false.
	Compress(dst, src []byte) ([]byte, bool)
}

// PackQCOW2 writes a disk to an empty file as a zstd-compressed qcow2, which needs QEMU 5.1 or later, and returns the
// file's length. Zero clusters are omitted, and incompressible ones are stored uncompressed. Each worker uses about 4
// MiB. It stops soon after ctx ends. The output is deterministic for a given Compressor.
func PackQCOW2(ctx context.Context, w io.WriterAt, disk Disk, c Compressor, workers int) (int64, error) {
	if err := checkSize("qcow2: size", disk.Size(), Options{MaxSize: DefaultMaxSize}); err != nil {
		return 0, err
	}
	p, err := newQCOW2Packer(w, disk.Size())
	if err != nil {
		return 0, err
	}
	compress := func(plain []byte) ([]byte, bool) {
		if b, ok := c.Compress(nil, plain); ok && len(b) < writeCluster {
			return b, true
		}
		return bytes.Clone(plain), false
	}
	if err := packClusters(ctx, disk, workers, compress, p.add); err != nil {
		return 0, fmt.Errorf("write qcow2: %w", err)
	}
	return p.finish()
}

// qcow2Packer appends clusters in disk order. The file consists of 2 GiB regions, each starting with the reference
// counts of its own clusters. Only one refcount block and one L2 table are therefore kept in memory.
type qcow2Packer struct {
	w    io.WriterAt
	size int64
	next int64 // file offset of the next free cluster
	room int64 // next free offset in the host clusters that hold compressed data
	end  int64 // end of those clusters; room <= end

	l1      []byte
	table   []byte // the L2 table at tableAt, 0 for none yet
	tableAt int64
	group   int64

	counts  []byte  // of the region
	regions []int64 // file offsets of the regions' counts
}

// writeRegion is the number of file bytes that one refcount block covers.
const writeRegion = writeCounts * int64(writeCluster)

func newQCOW2Packer(w io.WriterAt, size int64) (*qcow2Packer, error) {
	p := &qcow2Packer{
		w:      w,
		size:   size,
		l1:     make([]byte, roundUp(l1Entries(size)*8, writeCluster)),
		table:  make([]byte, writeCluster),
		counts: make([]byte, writeCluster),
	}
	p.next = writeCluster + int64(len(p.l1)) // at most 577 KiB, so within the first region
	p.regions = []int64{p.next}
	p.next += writeCluster
	for at := int64(0); at < p.next; at += writeCluster {
		p.count(at)
	}
	return p, nil
}

// count increments the reference count of the cluster at an offset in the last region.
func (p *qcow2Packer) count(at int64) {
	i := at % writeRegion / writeCluster * 2
	binary.BigEndian.PutUint16(p.counts[i:], binary.BigEndian.Uint16(p.counts[i:])+1)
}

// alloc allocates n contiguous clusters within one region, without counting references to them.
func (p *qcow2Packer) alloc(n int64) (int64, error) {
	if region := roundUp(p.next, writeRegion); p.next == region || p.next+n*writeCluster > region {
		if _, err := p.w.WriteAt(p.counts, p.regions[len(p.regions)-1]); err != nil {
			return 0, err
		}
		clear(p.counts)
		p.regions = append(p.regions, region)
		p.count(region)
		p.next = region + writeCluster
		p.room = 0
		p.end = 0
	}
	at := p.next
	p.next += n * writeCluster
	return at, nil
}

// owned allocates one cluster with a reference count of 1.
func (p *qcow2Packer) owned() (int64, error) {
	at, err := p.alloc(1)
	if err == nil {
		p.count(at)
	}
	return at, err
}

// add writes guest cluster i. Clusters must be added in ascending order.
func (p *qcow2Packer) add(i int64, b []byte, packed bool) error {
	if p.tableAt == 0 || i/writeL2 != p.group {
		if err := p.startTable(i / writeL2); err != nil {
			return err
		}
	}
	var entry uint64
	var err error
	if packed {
		entry, err = p.addPacked(b)
	} else {
		var at int64
		if at, err = p.owned(); err == nil {
			entry = entryCopied | uint64(at)
			_, err = p.w.WriteAt(b, at)
		}
	}
	binary.BigEndian.PutUint64(p.table[8*(i%writeL2):], entry)
	return err
}

// addPacked appends compressed data, sharing host clusters with earlier data, and returns its L2 entry.
func (p *qcow2Packer) addPacked(b []byte) (uint64, error) {
	n := int64(len(b))
	if n > p.end-p.room {
		at, err := p.alloc(1)
		if err != nil {
			return 0, err
		}
		if at != p.end || p.room == p.end {
			p.room = at
		}
		p.end = at + writeCluster
	}
	at := p.room
	p.room += n
	for c := at &^ (writeCluster - 1); c < p.room; c += writeCluster {
		p.count(c)
	}
	const offsetBits = 62 - (writeBits - 8)
	more := uint64((at+n-1)/SectorSize - at/SectorSize)
	_, err := p.w.WriteAt(b, at)
	return entryCompressed | more<<offsetBits | uint64(at), err
}

// startTable finishes the current L2 table and starts the next.
func (p *qcow2Packer) startTable(group int64) error {
	if err := p.endTable(); err != nil {
		return err
	}
	at, err := p.owned()
	if err != nil {
		return err
	}
	clear(p.table)
	p.tableAt = at
	p.group = group
	binary.BigEndian.PutUint64(p.l1[8*group:], entryCopied|uint64(at))
	return nil
}

func (p *qcow2Packer) endTable() error {
	if p.tableAt == 0 {
		return nil
	}
	_, err := p.w.WriteAt(p.table, p.tableAt)
	return err
}

// finish writes the tables and the header, and returns the file's length.
func (p *qcow2Packer) finish() (int64, error) {
	if err := p.endTable(); err != nil {
		return 0, err
	}

	clusters := roundUp(int64(len(p.regions)+1)*8, writeCluster) / writeCluster // one more: alloc may begin a region
	at, err := p.alloc(clusters)
	if err != nil {
		return 0, err
	}

	table := make([]byte, clusters*writeCluster)
	for i, block := range p.regions {
		binary.BigEndian.PutUint64(table[8*i:], uint64(block))
	}
	for i := range clusters {
		p.count(at + i*writeCluster)
	}

	for _, part := range []struct {
		b  []byte
		at int64
	}{
		{table, at},
		{p.counts, p.regions[len(p.regions)-1]},
		{p.l1, writeCluster},
		{newQCOW2Header(p.size, at, clusters, compressedZstd), 0},
	} {
		if _, err := p.w.WriteAt(part.b, part.at); err != nil {
			return 0, err
		}
	}
	return p.next, nil
}
