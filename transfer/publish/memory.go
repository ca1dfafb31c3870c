package publish

import (
	"context"
	"fmt"

	"loggia/transfer/frame"
)

// arena splits one pool allocation into smaller buffers.
type arena struct{ free []byte }

// take returns n bytes of the arena, which the caller has made large enough.
func (a *arena) take(n int) []byte {
	b := a.free[:n:n]
	a.free = a.free[n:]
	return b
}

// chunkBuffer returns the size of a worker's chunking buffer, which allows reads of about 1 MiB.
func (o Options) chunkBuffer() int { return o.Params.BufferSize() + 1<<20 }

// batches returns how many batch buffers a run needs: one that each worker fills, plus those in flight.
func (o Options) batches() int { return o.Workers + o.InFlight }

// memoryNeeded returns the memory that a run uses, in bytes.
func (o Options) memoryNeeded(send bool) int {
	n := o.Workers * o.chunkBuffer()
	if send {
		n += o.Workers*(o.Frame+frame.Bound(o.Frame)) + o.batches()*o.Batch
	}
	if o.SHA256 {
		n += flatBuffer
	}
	return n
}

// memory acquires all the memory of a run from the pool.
func (r *run) memory(ctx context.Context) (mem *arena, release func(), err error) {
	b, err := r.opts.Pool.Get(ctx, r.opts.memoryNeeded(r.remote != nil))
	if err != nil {
		return nil, nil, fmt.Errorf("allocate publish buffers: %w", err)
	}
	return &arena{free: b.Bytes()}, b.Release, nil
}
