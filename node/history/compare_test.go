package history

import (
	"strings"
	"testing"
	"time"

	"loggia/gallery"
)

func at(seconds int) time.Time { return time.Unix(1_800_000_000+int64(seconds), 0).UTC() }

// ending returns a state that ends at an index and a time. Each term after the first is the index and time before it, and
// the time at which it began.
func ending(index uint64, seconds int, terms ...[3]int) stamp {
	s := stamp{Node: "self", Generation: 1, Index: index, Time: at(seconds), Marks: []gallery.HistoryMark{{Began: at(0)}}}
	for _, term := range terms {
		s.Marks = append(s.Marks, gallery.HistoryMark{Index: uint64(term[0]), Time: at(term[1]), Began: at(term[2])})
	}
	return s
}

func TestVerdicts(t *testing.T) {
	inGeneration := func(s stamp, generation uint64, node gallery.NodeID) stamp {
		s.Generation, s.Node = generation, node
		return s
	}
	trimmed := ending(90, 900, [3]int{80, 800, 801})
	trimmed.Marks, trimmed.Partial = trimmed.Marks[1:], true
	unmarked := stamp{Generation: 1, Index: 5, Time: at(50)}
	upgraded := stamp{Generation: 1, Index: 9, Time: at(90), Marks: []gallery.HistoryMark{{Index: 7, Time: at(70), Began: at(80)}}}
	restarted := ending(20, 200, [3]int{10, 100, 150})

	for name, c := range map[string]struct {
		own, other         stamp
		started, now, then int
		unconfirmed        bool
		head, peer         verdict
		shared             uint64
	}{
		"an earlier state":         {own: restarted, other: ending(10, 100), then: 100},
		"before the kept marks":    {own: trimmed, other: ending(10, 100)},
		"before the upgrade":       {own: upgraded, other: unmarked},
		"lagging over the upgrade": {own: unmarked, other: upgraded, unconfirmed: true, head: behind, peer: behind},
		"lagging by many terms":    {own: ending(10, 100), other: trimmed, unconfirmed: true, head: behind, peer: behind},
		"lagging":                  {own: ending(10, 100), other: restarted, unconfirmed: true, head: behind, peer: behind},
		"reverted":                 {own: ending(10, 100), other: ending(15, 150), started: 300, head: outdated, peer: outdated, shared: 10},
		"reverted, and past the index": {own: ending(40, 400, [3]int{10, 100, 300}), other: ending(15, 150), started: 300,
			unconfirmed: true, head: outdated, peer: outdated, shared: 10},
		"reverted to a stopped machine": {own: ending(40, 400, [3]int{10, 100, 300}), other: restarted, started: 300,
			head: outdated, peer: outdated, shared: 10},
		"reverted with its clock":       {own: ending(10, 100), other: restarted, started: 101, now: 105, head: outdated, peer: outdated, shared: 10},
		"resumed from memory":           {own: ending(40, 400, [3]int{10, 100, 150}), other: restarted, then: 350, head: outdated, peer: outdated, shared: 10},
		"beside one that was resumed":   {own: ending(40, 400), other: ending(20, 500), then: 200, head: outdated, peer: foreign},
		"beside a copy":                 {own: ending(12, 120), other: restarted, head: foreign, peer: foreign},
		"idle beside a copy":            {own: ending(10, 100), other: restarted, head: foreign, peer: foreign},
		"restarted after a copy ran":    {own: ending(40, 400, [3]int{30, 300, 310}), other: restarted, started: 305, head: foreign, peer: foreign},
		"down while a copy ran":         {own: ending(40, 400, [3]int{12, 120, 310}), other: restarted, started: 305, head: outdated, peer: foreign, shared: 10},
		"offline since before the copy": {own: ending(12, 120), other: restarted, started: 305, unconfirmed: true, head: behind, peer: foreign},
		"recovered":                     {own: inGeneration(ending(10, 100), 2, "self"), other: restarted},
		"beside a restore drill":        {own: ending(10, 100), other: inGeneration(restarted, 2, "new"), started: 300, head: foreign},
		"beside a recovered copy":       {own: ending(10, 100), other: inGeneration(restarted, 2, "self"), head: foreign},
		"reverted to before a recovery": {own: ending(10, 100), other: inGeneration(restarted, 2, "self"), started: 300, head: outdated, shared: 10},
	} {
		s := standpoint{stamp: c.own, started: at(c.started), now: at(1000), confirmed: !c.unconfirmed}
		if c.now != 0 {
			s.now = at(c.now)
		}
		if c.then != 0 {
			s.timeThen = at(c.then)
		}
		if got := s.judgeHead(c.other); got != c.head {
			t.Errorf("%s: the verdict on a head is %d, want %d", name, got, c.head)
		}
		if got := s.judgePeer(c.other); got != c.peer && c.own.Generation == c.other.Generation {
			t.Errorf("%s: the verdict on a peer is %d, want %d", name, got, c.peer)
		}
		if got := s.shared(c.other); got != c.shared && c.head == outdated {
			t.Errorf("%s: the histories share %d entries, want %d", name, got, c.shared)
		}
	}
}

// The node has restarted since its copy wrote the head, and may have no entry of its new term yet.
func TestIdleHistoryOutlastsItsCopy(t *testing.T) {
	head := ending(20, 200, [3]int{10, 100, 150})
	ran := spans{{at(0).UnixMilli(), at(250).UnixMilli()}}
	for _, own := range []stamp{ending(10, 100), ending(12, 310, [3]int{10, 100, 305})} {
		s := standpoint{stamp: own, started: at(300), now: at(320), confirmed: true}
		if got := s.judgeHead(head); got != outdated {
			t.Errorf("at index %d, after downtime: %d", own.Index, got)
		}
		s.uptime = ran
		if got := s.judgeHead(head); got != foreign {
			t.Errorf("at index %d, after idling: %d", own.Index, got)
		}
	}
	lagging := standpoint{stamp: ending(10, 100), started: at(300), now: at(320), uptime: ran}
	if got := lagging.judgeHead(head); got != behind {
		t.Errorf("before a read barrier: %d", got)
	}
}

func FuzzVerify(f *testing.F) {
	secret := signer("secret")
	genuine := sign(secret, purposeHead, ending(10, 100))
	payload, _, _ := strings.Cut(genuine, ".")
	for _, text := range []string{genuine, "", payload, payload + ".", sign(signer("other"), purposeHead, ending(10, 100)),
		sign(secret, "response", ending(10, 100))} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if s, ok := verify[stamp](secret, purposeHead, text); ok != (text == genuine) || ok && s.Index != 10 {
			t.Errorf("%q gives %+v, %v", text, s, ok)
		}
	})
}
