package download

import (
	"math"
	"testing"
	"time"

	"loggia/internal/inflight"
	"loggia/transfer/buffer"
	"loggia/transfer/serve"
)

func TestWideWindowYieldsToOtherClients(t *testing.T) {
	far := &inflight.Path{}
	far.RecordLatency(200 * time.Millisecond)
	const all, plenty = math.MaxInt, 256 << 20
	for name, c := range map[string]struct {
		requests, window int
		spare            int64
		store            *inflight.Path
		batches          int
		wide             bool
	}{
		"one near client":            {4, 0, plenty, nil, all, false},
		"six near clients":           {24, 0, plenty, nil, usualBatches, false},
		"one far client":             {24, 24, plenty, nil, all, true},
		"a far client and others":    {28, 24, plenty, nil, usualBatches, false},
		"a claim above the maximum":  {200, 1000, plenty, nil, usualBatches, false},
		"no spare memory":            {24, 24, 0, nil, usualBatches, false},
		"many clients, a far bucket": {200, 24, plenty, far, streamingBatches, false},
	} {
		r := New(Options{Serve: serve.Options{Pool: buffer.NewSpare(c.spare).NewPool(24 << 20)}})
		r.requests.Store(int64(c.requests))
		if batches, wide := r.share(c.requests, c.window, c.store); batches != c.batches || wide != c.wide {
			t.Errorf("%s: %d batches at once, wide: %v; want %d, %v", name, batches, wide, c.batches, c.wide)
		}
	}
}
