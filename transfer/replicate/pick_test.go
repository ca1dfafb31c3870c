package replicate

import (
	"slices"
	"testing"

	"loggia/internal/steady"
)

// The rarest pieces are requested first, because they are the most likely to be lost and other peers need them too.
func TestRarestFirst(t *testing.T) {
	p := &sourceSet{speeds: NewSpeeds(), clock: steady.System{}}
	all := p.refresh([]Source{&announcer{Source: &regionSource{name: "a"}}, &announcer{Source: &regionSource{name: "b"}}, &announcer{Source: &regionSource{name: "c"}}})
	d := &dispatcher{r: &run{sourceSet: p, o: Options{Region: "here"}}}
	for _, s := range all {
		d.peers = append(d.peers, s.peer)
	}
	for span := range int64(24) {
		d.open = append(d.open, &piece{Piece: Piece{Span: span}, stored: maxBatch}) // each fills one request
		for _, m := range d.peers[:1+span%3] {
			m.have[span] = 1
		}
	}
	var order []int
	for range d.open {
		next := d.pick(all[0])
		if len(next) != 1 {
			t.Fatalf("a request for %d pieces, want 1", len(next))
		}
		next[0].requests++
		order = append(order, d.holders(next[0]))
	}
	if !slices.IsSorted(order) {
		t.Errorf("pieces were not requested rarest first; peers per piece: %v", order)
	}
}
