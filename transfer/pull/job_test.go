package pull

import (
	"encoding/binary"
	"testing"
	"testing/synctest"

	"loggia/transfer/chunk"
	"loggia/transfer/serve/servetest"
)

func TestSourceLimit(t *testing.T) {
	for _, c := range []struct{ wire, plain, want int64 }{
		{0, 0, jobStored},             // nothing received yet
		{5 << 20, 5 << 20, jobStored}, // does not compress
		{6 << 20, 5 << 20, jobStored}, // more was received than wanted
		{10 << 20, 15 << 20, 24 << 20},
		{10 << 20, 30 << 20, jobPlain},
		{1, 1 << 50, jobPlain},
	} {
		if got := sourceLimit(c.wire, c.plain); got != c.want {
			t.Errorf("%d bytes for %d: %d, want %d", c.wire, c.plain, got, c.want)
		}
	}
}

func TestLargeSpanTakesSeveralRequests(t *testing.T) {
	g := rigOf(t, servetest.Solid(servetest.Random(t), jobPlain+1<<20), chunk.DefaultParams())
	n := newNode(g.g, g.d)
	if _, err := Run(t.Context(), n, g.options()); err != nil {
		t.Fatal(err)
	}
	g.check()
	if got := n.requests.Load(); got < 2 {
		t.Errorf("%d requests for a span of %d bytes", got, len(g.disk))
	}
}

func TestFullJobsAreNotMerged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in, out := make(chan *job, 2), make(chan *job)
		for i := range byte(cap(in)) {
			j := newJob(1)
			j.add(0, chunk.Ref{ID: chunk.ID{i}, Length: 1}, int64(i))
			in <- j
		}
		close(in)
		go func() {
			if err := mergeJobs(t.Context(), in, out); err != nil {
				t.Error(err)
			}
		}()
		synctest.Wait() // no fetcher is free
		for range cap(in) {
			if j := <-out; j.plain != 1 {
				t.Fatalf("a job of %d bytes, want 1", j.plain)
			}
		}
	})
}

// A node refuses a request for more than about 98,000 chunks.
func TestShortChunksFillAJob(t *testing.T) {
	j := newJob(jobPlain)
	for n := 0; !j.full(); n++ {
		if n == 98_000/2 {
			t.Fatal("two such jobs could be merged into a request that a node refuses")
		}
		j.add(0, chunk.Ref{ID: chunk.Hash(binary.AppendUvarint(nil, uint64(n))), Length: 24}, int64(n)*24)
	}
}
