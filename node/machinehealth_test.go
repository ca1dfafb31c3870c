package node

import (
	"testing"

	"loggia/gallery"
	"loggia/internal/hostfs"
)

func TestLowDisk(t *testing.T) {
	const gib = 1 << 30
	reported := gallery.Capacity{Total: 10 * gib, Free: gib}
	for space, want := range map[hostfs.Space]gallery.Capacity{
		{Total: 10 * gib, Free: 2 * gib}:    {},
		{Total: 1000 * gib, Free: 20 * gib}: {},
		{Total: 10 * gib, Free: gib - 1}:    reported,
		{Total: 10 * gib, Free: gib / 2}:    {Total: 10 * gib, Free: gib / 2},
	} {
		if got := lowDisk(space, reported); got != want {
			t.Errorf("%+v: got %+v, want %+v", space, got, want)
		}
	}
}
