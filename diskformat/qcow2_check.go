package diskformat

import (
	"fmt"
	"math/bits"
)

// check validates all active tables, so that a malformed image is rejected before any data is read. Snapshot tables are
// ignored. No cluster may be referenced twice, which also keeps a small file from posing as a large disk. No table is
// read twice, so the work is bounded by the file's size.
func (q *qcow2) check() error {
	c := &qcow2Claims{q: q, owned: make([]uint64, (q.src.Size()>>q.clusterBits+64)/64)}
	c.claim(0, q.clusterSize()) // the header; the first claim cannot conflict
	if err := c.claim(q.l1Offset, q.l1Entries*8); err != nil {
		return inQCOW2("header: l1_table_offset", err)
	}
	if err := c.claim(q.refOffset, q.refClusters<<q.clusterBits); err != nil {
		return inQCOW2("header: refcount_table_offset", err)
	}
	cur := &qcow2Cursor{q: q}
	for i := range q.l1Needed() {
		table, err := cur.l2Table(i)
		if err != nil {
			return err
		}
		if table == 0 {
			continue
		}
		if err := c.claimTable(table); err != nil {
			return inQCOW2(fmt.Sprintf("L1 table, entry %d", i), err)
		}
		if err := c.checkL2(cur, table, i<<q.l2Bits()); err != nil {
			return err
		}
	}
	return nil
}

// qcow2Claims tracks which clusters of the file are in use.
type qcow2Claims struct {
	q      *qcow2
	owned  []uint64 // a bit per cluster of the file
	packed int64    // lower bound of the bytes used by compressed clusters
}

// claimTable claims an L2 table, which is one whole cluster.
func (c *qcow2Claims) claimTable(off int64) error {
	if size := c.q.src.Size(); off > size-c.q.clusterSize() {
		return refuse(ErrTruncated, "L2 table at %d: ends beyond the file's %d bytes", off, size)
	}
	return c.claim(off, c.q.clusterSize())
}

// claim marks the clusters that hold n bytes at off as used. off must be within the file.
func (c *qcow2Claims) claim(off, n int64) error {
	first := off >> c.q.clusterBits
	for i := first; i <= (off+n-1)>>c.q.clusterBits && i>>6 < int64(len(c.owned)); i++ {
		if c.owned[i>>6]&(1<<(i&63)) != 0 {
			return refuse(ErrInconsistent, "offset %d: cluster is used twice", i<<c.q.clusterBits)
		}
		c.owned[i>>6] |= 1 << (i & 63)
	}
	return nil
}

// checkL2 checks the entries of the L2 table that starts at guest cluster first.
func (c *qcow2Claims) checkL2(cur *qcow2Cursor, table, first int64) error {
	q := c.q
	last := min(first+1<<q.l2Bits(), (q.size+q.clusterSize()-1)>>q.clusterBits)
	for i := first; i < last; i++ {
		cl, err := cur.cluster(table, i)
		if err != nil {
			return err
		}
		if cl.host == 0 && cl.kind != packed {
			continue
		}
		if err := c.checkCluster(cl, q.size-i<<q.clusterBits); err != nil {
			return inQCOW2(fmt.Sprintf("L2 table, guest cluster %d", i), err)
		}
	}
	return nil
}

// checkCluster checks that a cluster is used only once, and that its guest-visible part (visible bytes) is within the
// file.
func (c *qcow2Claims) checkCluster(cl cluster, visible int64) error {
	size := c.q.src.Size()
	clusterSize := c.q.clusterSize()
	switch cl.kind {
	case packed:
		return c.checkPacked(cl)
	case plain:
		subBits := c.q.clusterBits - 5
		need := min(visible, clusterSize, int64(bits.Len32(cl.data))<<subBits)
		if cl.data == allSubclusters {
			need = min(visible, clusterSize)
		}
		if cl.host > size-need {
			return refuse(ErrTruncated, "offset %d: %d bytes end beyond the file's %d", cl.host, need, size)
		}
	case zeros:
		if cl.host >= size { // preallocated but never written, which is harmless
			return nil
		}
	}
	return c.claim(cl.host, clusterSize)
}

// checkPacked checks the location of a compressed cluster. Compressed clusters may share sectors and host clusters, so
// overlaps cannot be checked exactly. But each uses at least the distance from the start of its first sector to the
// start of its last, and the sum of these must not exceed the file's size.
func (c *qcow2Claims) checkPacked(cl cluster) error {
	size := c.q.src.Size()
	end := cl.host + cl.stored
	if cl.host >= size || end > (size+SectorSize-1)/SectorSize*SectorSize {
		return refuse(ErrTruncated, "offset %d: %d compressed bytes end beyond the file's %d", cl.host, cl.stored, size)
	}
	if first := cl.host >> c.q.clusterBits; c.owned[first>>6]&(1<<(first&63)) != 0 {
		return refuse(ErrInconsistent, "offset %d: cluster of compressed bytes is used twice", cl.host)
	}
	c.packed += max(cl.stored-SectorSize+1, 1)
	if c.packed > size {
		return refuse(ErrInconsistent, "offset %d: compressed clusters overlap: they need more than the file's %d bytes", cl.host, size)
	}
	return nil
}
