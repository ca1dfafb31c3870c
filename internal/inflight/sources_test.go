package inflight

import "testing"

func TestSourcesDivideAWindow(t *testing.T) {
	for name, c := range map[string]struct {
		sources         Sources
		open            int // requests of all transfers on the link, of which 3 are this one's
		total, requests int
	}{
		"one source":      {Sources{Active: 1, Affordable: Max}, 3, 30, 30},
		"three sources":   {Sources{Active: 3, Affordable: Max}, 3, 12, 4},
		"peers":           {Sources{Active: 1, Affordable: Max, Peers: true}, 3, 12, 8},
		"little memory":   {Sources{Active: 3, Affordable: 2}, 3, 2, 1},
		"a fixed number":  {Sources{Active: 1, Affordable: Max, Fixed: 5}, 30, 30, 5},
		"other transfers": {Sources{Active: 1, Affordable: Max}, 30, 30, 3},
	} {
		l := &Path{open: c.open, control: controller{extra: 30 - SourceFloor}}
		if total, requests := c.sources.Total(l), c.sources.Requests(l, 3); total != c.total || requests != c.requests {
			t.Errorf("%s: %d of %d requests, want %d of %d", name, requests, total, c.requests, c.total)
		}
	}
}
