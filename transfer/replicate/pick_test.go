package replicate

import (
	"slices"
	"testing"
	"time"

	"loggia/internal/steady"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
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

// A slow request is repeated at another source only if nothing shows that source to be as slow.
func TestEquallySlowSourceRepeatsNothing(t *testing.T) {
	const age = unmeasuredTimeout + time.Second
	for name, c := range map[string]struct {
		fastEarlier, slowNow, slowLast bool // the other source
		repeats                        bool
	}{
		"idle and unmeasured":   {repeats: true},
		"idle and fast":         {fastEarlier: true, repeats: true},
		"unmeasured and slow":   {slowNow: true},
		"no longer fast":        {fastEarlier: true, slowNow: true},
		"idle after a slow one": {fastEarlier: true, slowLast: true},
	} {
		r := newRun(nil, Options{Speeds: NewSpeeds()})
		sources := r.sourceSet.refresh([]Source{&regionSource{name: "a"}, &regionSource{name: "b"}})
		d := newDispatcher(r, nil)
		d.planDone = true
		startSlowRequest := func(s *sourceState) *piece {
			p := &piece{stored: pieceStored, requests: 1, want: []chunk.Ref{{ID: chunk.ID{byte(1 + len(d.open))}}}}
			r.wants.load(p)
			f := &request{from: s, pieces: []*piece{p}, began: r.sourceSet.now().Add(-age), connections: 1}
			f.bytes.Store(frame.DefaultTarget)
			d.open = append(d.open, p)
			d.requests[f] = true
			return p
		}

		other := sources[1]
		if c.fastEarlier {
			other.speed.recordTransfer(1<<30, time.Second, r.sourceSet.now())
		}
		if c.slowNow {
			startSlowRequest(other)
		}
		if c.slowLast {
			other.lastBytes, other.lastAge = pieceStored, 2*age
		}
		slow := startSlowRequest(sources[0])
		if repeats := d.overdue(other) == slow; repeats != c.repeats {
			t.Errorf("%s: the piece is repeated: %v, want %v", name, repeats, c.repeats)
		}
	}
}
