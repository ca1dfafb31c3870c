package image

import (
	"cmp"
	"context"
	"io"

	"loggia/transfer/buffer"
	"loggia/transfer/codec/stream"
)

const (
	// maxWorkerMemory is the window and the compressed bytes of a typical block of xz -9, which has the largest blocks.
	maxWorkerMemory = 192 << 20
	memoryUnit      = 4 << 20
)

// spoolBlocks decompresses an xz file to a new scratch file, on as many cores as the options allow.
func (l *loader) spoolBlocks(ctx context.Context, r *stream.Reader) (*scratch, error) {
	workers := cmp.Or(l.o.Workers, l.o.Budget.Cores())
	var memory spareMemory
	if l.o.Spare != nil {
		memory.pool = l.o.Spare.NewPool(1)
		memory.leave = memory.pool.SpareBudget() / 2
	} else {
		share, err := l.o.Budget.Join(ctx, 0)
		if err != nil {
			return nil, err
		}
		defer share.Close()
		workers = cmp.Or(l.o.Workers, share.Workers())
		units := share.Take(workers*(maxWorkerMemory/memoryUnit), memoryUnit)
		memory.pool = buffer.NewSpare(int64(units) * memoryUnit).NewPool(1)
	}

	s, err := l.newScratch()
	if err != nil {
		return nil, err
	}
	err = r.Parts(workers, memory, func(at int64, part io.Reader) error {
		return l.copyAt(s, at, &watchedReader{ctx: ctx, r: part})
	})
	if err != nil {
		return nil, err
	}
	return s, s.finish()
}

// spareMemory implements xz.Memory.
type spareMemory struct {
	pool  *buffer.Pool // too small to lend anything but its Spare
	leave int64        // bytes of the Spare that stay free for other work
}

func (m spareMemory) Borrow(n int) ([]byte, func()) {
	if !m.pool.HasSpare(int64(n) + m.leave) {
		return nil, nil
	}
	b := m.pool.TryExtra(n)
	if b == nil {
		return nil, nil
	}
	return b.Bytes(), b.Release
}
