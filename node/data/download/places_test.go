package download

import (
	"testing"

	"loggia/gallery"
)

// alone is how many answers one region gets at once while no other asks.
const alone = 22

// TestASlowRegionLeavesPlaces: what one region has, however slowly it takes it, keeps no other one out; and those that all want more get the same.
func TestASlowRegionLeavesPlaces(t *testing.T) {
	p := newPlaces()
	fill := func(to gallery.RegionName) (n int) {
		for p.take(to) {
			n++
		}
		return n
	}
	if n := fill("slow"); n != alone {
		t.Errorf("a region alone gets %d places, want %d", n, alone)
	}
	if n := fill("b") + fill("c"); n == 0 || p.held["b"] == 0 {
		t.Errorf("beside it others get %v", p.held)
	}
	for range 50 { // each takes what it can whenever an answer of any has ended
		for _, ended := range []gallery.RegionName{"slow", "b", "c"} {
			if p.held[ended] > 0 {
				p.give(ended)
			}
			for _, to := range []gallery.RegionName{"b", "c", "slow"} {
				p.take(to)
			}
		}
	}
	for to, n := range p.held {
		if n < 7 || n > 8 {
			t.Errorf("%s has %d places of %v", to, n, p.held)
		}
	}
	for to, n := range p.held {
		for range n {
			p.give(to)
		}
	}
	if p.free != maxSending || len(p.held) != 0 {
		t.Errorf("in the end %d are free, and %v held", p.free, p.held)
	}
}
