package pull

import (
	"errors"
	"testing"

	"loggia/transfer/chunk"
	"loggia/transfer/serve/servetest"
)

// A chunk that extends beyond the end of the seed is missing, even if its id matches the bytes that exist.
func TestTruncatedSeedExtent(t *testing.T) {
	seed := servetest.Disk("what there is of the seed")
	p := newFile(t, 1<<20)
	p.o.Seed = seed
	l := &local{puller: p, buf: make([]byte, maxBatchBytes), next: newJob(jobPlain)}
	const at = 12345
	l.seedExtent.add(seedChunk{Ref: chunk.Ref{ID: chunk.Hash(seed[:4]), Length: 4}, at: at}, 0)
	l.seedExtent.add(seedChunk{Ref: chunk.Ref{ID: chunk.Hash(seed[4:]), Length: 100}, at: at + 4}, 4)
	l.seedExtent.add(seedChunk{Ref: chunk.Ref{ID: chunk.Hash(nil), Length: 7}, at: at + 104}, 104)
	if err := errors.Join(l.readExtent(), l.placeSeedReads()); err != nil {
		t.Fatal(err)
	}
	var missing []int64
	for _, id := range l.next.want[0].IDs {
		missing = append(missing, l.next.chunks.Find(id).first)
	}
	if len(missing) != 2 || missing[0] != at+4 || missing[1] != at+104 || l.seeded.Load() != 4 {
		t.Errorf("missing at %v, %d bytes taken", missing, l.seeded.Load())
	}
	if got := make([]byte, 4); !p.out.read(got, at) || string(got) != string(seed[:4]) {
		t.Error("the seed's chunk was not written to its offset")
	}
}
