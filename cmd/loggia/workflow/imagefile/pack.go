package imagefile

import (
	"context"
	"errors"
	"io"
	"time"

	"loggia/diskformat"
	"loggia/internal/budget"
	"loggia/transfer/codec"
)

const (
	// packWorkerMemory is what a worker of PackVMDK or PackQCOW2 uses, in bytes.
	packWorkerMemory = 5 << 20
	// minPackWorkers fit into the memory that the pull still holds for its finished download.
	minPackWorkers = 2
	// packJoinTimeout limits the wait behind other transfers, which may themselves wait for this pull to end.
	packJoinTimeout = 100 * time.Millisecond
)

// acquirePackWorkers returns one worker per core, as far as the budget has memory for them.
func acquirePackWorkers(ctx context.Context, b *budget.Budget) (workers int, release func()) {
	workers = min(minPackWorkers, b.Cores())
	ctx, cancel := context.WithTimeout(ctx, packJoinTimeout)
	defer cancel()
	share, err := b.Join(ctx, 0)
	if err != nil {
		return workers, func() {}
	}
	for workers < b.Cores() && share.Grow(packWorkerMemory) {
		workers++
	}
	return workers, share.Close
}

// packVMDK writes a disk as a stream-optimized VMDK.
func packVMDK(ctx context.Context, disk diskformat.Disk, to io.WriterAt) (size int64, err error) {
	workers, release := acquirePackWorkers(ctx, budget.OfProcess())
	defer release()
	stream := io.NewOffsetWriter(to, 0)
	if err := diskformat.PackVMDK(ctx, stream, disk, codec.Deflate{}, workers); err != nil {
		return 0, err
	}
	return stream.Seek(0, io.SeekCurrent)
}

// packQCOW2 writes a disk as a compressed qcow2.
func packQCOW2(ctx context.Context, disk diskformat.Disk, to io.WriterAt) (size int64, err error) {
	workers, release := acquirePackWorkers(ctx, budget.OfProcess())
	defer release()
	enc, err := codec.NewEncoder(workers, 64<<10)
	if err != nil {
		return 0, err
	}
	size, err = diskformat.PackQCOW2(ctx, to, disk, enc, workers)
	return size, errors.Join(err, enc.Close())
}
