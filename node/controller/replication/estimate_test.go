package replication

import (
	"strconv"
	"testing"

	"loggia/internal/digest"
	"loggia/transfer/chunk"
)

// estimateOf describes a disk that lacks some consecutive chunks of an endless sequence.
func estimateOf(first, count int, stored int64) estimate {
	t := newTally(func() {})
	for n := first; n < first+count; n++ {
		t.add([]chunk.Ref{{ID: digest.Of([]byte(strconv.Itoa(n))), Length: 1}}, stored)
	}
	t.finish(true)
	return t.estimate()
}

func TestSharedDataIsEstimatedFromBoundedSamples(t *testing.T) {
	large := estimateOf(0, 20000, 1)
	if len(large.sample) >= 2*sampleSize || large.bytes != 20000 {
		t.Fatalf("%d samples for %d bytes", len(large.sample), large.bytes)
	}
	for _, c := range []struct{ first, count, want int }{{0, 20000, 20000}, {10000, 20000, 10000}, {0, 4000, 4000}, {20000, 9000, 0}} {
		other := estimateOf(c.first, c.count, 1)
		got := int(large.shared(other))
		if got < c.want*8/10 || got > c.want*12/10 || int(other.shared(large)) != got {
			t.Errorf("%+v: got %d", c, got)
		}
	}
	if got := large.shared(estimate{}); got != 0 {
		t.Errorf("%d bytes are shared with an unknown disk", got)
	}
}

func TestAnArrivedDiskIsSubtracted(t *testing.T) {
	for name, c := range map[string]struct {
		missing, arrived estimate
		least, most      int64
		done             bool
	}{
		"small disks are exact":     {estimateOf(0, 100, 1), estimateOf(0, 97, 1), 3, 3, true},
		"an unrelated disk":         {estimateOf(0, 100, 1), estimateOf(100, 9000, 1), 100, 100, true},
		"a part of a large disk":    {estimateOf(0, 9000, 1), estimateOf(0, 900, 1), 7000, 9000, true},
		"too little sample is left": {estimateOf(0, 9000, 1), estimateOf(0, 8900, 1), 0, 300, false},
	} {
		if got := c.missing.without(c.arrived); got.bytes < c.least || got.bytes > c.most || got.done != c.done {
			t.Errorf("%s: %d bytes, done: %v", name, got.bytes, got.done)
		}
	}
}
