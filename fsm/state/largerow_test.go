package state

import (
	"math"
	"slices"
	"strings"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
)

// Released programs reject a backup with a larger record.
func TestLargestRepositoryFitsARecord(t *testing.T) {
	const otherFields = 32 << 10
	largest := gallery.Segment{Epoch: math.MaxUint64, ID: digest.Of(nil), Size: 64 << 20, Chunks: 1 << 21}
	b, err := command.Marshal(&gallery.Repository{
		Segments:  slices.Repeat([]gallery.Segment{largest}, gallery.MaxLiveSegments),
		Condemned: &gallery.Condemnation{Keys: strings.Repeat("k", command.MaxSize)},
	})
	if err != nil || len(b)+otherFields > maxRow {
		t.Fatalf("%d bytes, %v", len(b), err)
	}
	if err := command.Unmarshal(b, new(gallery.Repository)); err != nil {
		t.Error(err)
	}
}
