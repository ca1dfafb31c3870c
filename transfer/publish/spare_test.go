package publish

import (
	"testing"

	"loggia/testing/harness/seeded"
	"loggia/transfer/buffer"
)

func TestWorkersBeyondThePoolUseHalfOfTheSpareMemory(t *testing.T) {
	disk := sparseDisk(seeded.Rand(t), 1<<20)
	for spare, want := range map[int64]int{0: 3, 128 << 20: 8, 1 << 30: 12} {
		r, err := newRun(disk, Options{Pool: buffer.NewSpare(spare).NewPool(32 << 20), Workers: 12})
		if err != nil {
			t.Fatal(err)
		}
		defer r.known.Close()
		r.remote = newCollector()
		_, release, err := r.memory(t.Context())
		if err != nil || r.opts.Workers != want {
			t.Fatalf("with %d spare bytes: %d workers, want %d: %v", spare, r.opts.Workers, want, err)
		}
		release()
	}
}
