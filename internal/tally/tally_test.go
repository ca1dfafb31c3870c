package tally

import "testing"

func TestCounts(t *testing.T) {
	var c Counts
	for _, want := range []int64{3, 2, 1} {
		if got := c.AddWithin("a", 3, 5); got != want {
			t.Errorf("added %d, want %d", got, want)
		}
	}
	if c.Add("b", 1) != 1 || c.Of("a") != 6 || c.Owners() != 2 {
		t.Errorf("counts: %v", c.counts)
	}
	if c.Add("a", -6)+c.Add("b", -1) != 0 || len(c.counts) > 0 || c.Owners() != 1 {
		t.Errorf("after the release: %v", c.counts)
	}
}
