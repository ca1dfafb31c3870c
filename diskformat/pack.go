package diskformat

import (
	"bytes"
	"context"
	"io"

	"golang.org/x/sync/errgroup"
)

// packBatch is the number of guest bytes that a worker compresses at a time.
const packBatch = 16 * writeCluster

var zeroCluster [writeCluster]byte

// compressFunc returns what to store for a cluster, and whether that is compressed. It must not retain plain.
type compressFunc func(plain []byte) (stored []byte, compressed bool)

// storeFunc writes the result of a compressFunc for the guest cluster with that index.
type storeFunc func(index int64, stored []byte, compressed bool) error

// packClusters compresses the non-zero clusters of a disk in parallel and stores them in disk order.
func packClusters(ctx context.Context, disk Disk, workers int, compress compressFunc, store storeFunc) error {
	workers = max(workers, 1)
	g, ctx := errgroup.WithContext(ctx)
	work := make(chan *packedBatch)
	ordered := make(chan *packedBatch, 2*workers)
	g.Go(func() error {
		defer close(work)
		defer close(ordered)
		return readBatches(ctx, disk, work, ordered)
	})
	for range workers {
		g.Go(func() error {
			buffer := make([]byte, packBatch)
			for b := range work {
				b.err = b.pack(disk, buffer, compress)
				close(b.done)
			}
			return nil
		})
	}
	g.Go(func() error { return writeBatches(ctx, ordered, store) })
	return g.Wait()
}

// packedBatch is a range of guest bytes that is being compressed.
type packedBatch struct {
	at, n    int64
	clusters [][]byte // nil for zeros
	packed   []bool   // whether each cluster is compressed
	err      error
	done     chan struct{} // closed when the fields above are set
}

// readBatches splits the disk's data into batches and sends each, in disk order, to the workers and to the writer.
func readBatches(ctx context.Context, disk Disk, work, ordered chan<- *packedBatch) error {
	for at := int64(0); at < disk.Size(); {
		start, end, err := disk.NextData(at)
		if err != nil {
			return err
		}
		start = max(at, start&^(writeCluster-1))
		at = min(roundUp(end, writeCluster), start+packBatch, disk.Size())
		if start >= at {
			return nil
		}
		b := &packedBatch{at: start, n: at - start, done: make(chan struct{})}
		for _, to := range []chan<- *packedBatch{ordered, work} {
			select {
			case to <- b:
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	return nil
}

// pack reads the batch into buffer and compresses its clusters.
func (b *packedBatch) pack(disk Disk, buffer []byte, compress compressFunc) error {
	plain := buffer[:roundUp(b.n, writeCluster)]
	n, err := disk.ReadAt(plain[:b.n], b.at)
	if err != nil && err != io.EOF {
		return err
	}
	clear(plain[n:])
	for len(plain) > 0 {
		var cluster []byte
		packed := false
		if plain := plain[:writeCluster]; !bytes.Equal(plain, zeroCluster[:]) {
			cluster, packed = compress(plain)
		}
		b.clusters = append(b.clusters, cluster)
		b.packed = append(b.packed, packed)
		plain = plain[writeCluster:]
	}
	return nil
}

// writeBatches writes the file from batches in the disk's order.
func writeBatches(ctx context.Context, ordered <-chan *packedBatch, store storeFunc) error {
	for b := range ordered {
		select {
		case <-b.done:
		case <-ctx.Done():
			return ctx.Err()
		}
		if b.err != nil {
			return b.err
		}
		for i, cluster := range b.clusters {
			if cluster == nil {
				continue
			}
			if err := store(b.at>>writeBits+int64(i), cluster, b.packed[i]); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}
