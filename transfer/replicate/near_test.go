package replicate

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"loggia/testing/harness/bubble"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
)

// distant is a source of which a distance is said.
type distant struct {
	Source
	far uint32
}

func (d *distant) Distance() uint32 { return d.far }

// paced delivers at a rate for each request, in bytes per second.
func paced(s Source, rate float64) *source {
	return &source{Source: s, fetch: func(ctx context.Context, want []chunk.ID, fn pass) ([]chunk.ID, error) {
		return s.Fetch(ctx, want, singly(func(stored []byte, refs []chunk.Ref) error {
			pause(ctx, nil, time.Duration(float64(len(stored))/rate*float64(time.Second)))
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return fn(stored, refs)
		}))
	}}
}

// neighbours are whole holders with their rates and distances.
func neighbours(w *world, rates []float64, far ...uint32) (all []Source) {
	w.to.Scratch = buffer.New(128 << 20) // each answer of these holders takes 5 MiB of it
	for i, e := range rates {
		d := &distant{Source: paced(newHolder(fmt.Sprint("s", i), w.from.Node(), w.to), e)}
		if len(far) > 0 {
			d.far = far[i]
		}
		all = append(all, d)
	}
	return all
}

const (
	fast = 5e6
	slow = 4e5
)

// A copy that is over before much can be measured comes from the nearest.
func TestTheNearestIsPreferred(t *testing.T) {
	var sent [4]int64
	for range 6 { // in one copy of a few pieces their sizes decide
		bubble.Test(t, func(t *testing.T) {
			w := newWorld(t, 8<<20)
			p, err := once(t, w, nil, neighbours(w, []float64{slow, slow, slow, slow}, 5, 40, 0, 0)...)
			if err != nil {
				t.Fatal(err)
			}
			for i := range sent {
				sent[i] += from(p, fmt.Sprint("s", i)).Bytes
			}
		})
	}
	for i := 1; i < len(sent); i++ {
		if sent[0] <= sent[i] {
			t.Errorf("the nearest sent %d bytes, the source at place %d %d", sent[0], i, sent[i])
		}
	}
	t.Logf("bytes by source: %v", sent)
}

// Without distances who stands by is not asked for a copy that is soon over, nor where another region makes it, however long that takes.
func TestWithoutDistancesWhoStandsByIsSpared(t *testing.T) {
	for name, c := range map[string]struct {
		rates  []float64
		member bool
	}{
		"it is soon over":        {[]float64{fast, fast, fast, fast}, false},
		"a region makes it, too": {[]float64{slow, slow, slow, fast}, true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 48<<20)
				all := neighbours(w, c.rates)
				if c.member {
					all = append(all, &announcer{Source: newHolder("member", w.from, w.to), have: aSpanASecond})
				}
				p, err := once(t, w, nil, all...)
				if err != nil {
					t.Fatal(err)
				}
				if n := from(p, "s3").Bytes; n != 0 {
					t.Errorf("%d bytes came from who stands by", n)
				}
			})
		})
	}
}

// aSpanASecond announces one after the other.
func aSpanASecond(ctx context.Context, m Mark) (Have, error) {
	pause(ctx, nil, time.Second)
	return Have{Mark: Mark{Epoch: 1, Seq: m.Seq + 1}, Spans: []SpanPieces{{int64(m.Seq), 1<<maxGroups - 1}}}, ctx.Err()
}

// A source that is near and slow loses to one that is far and fast, also where all that are asked are near: the next copy knows from the beginning.
func TestFarAndFastWins(t *testing.T) {
	for name, c := range map[string]struct {
		rates []float64
		far   []uint32
		fast  string
	}{
		"one of two":                  {[]float64{slow, fast}, []uint32{1, 90}, "s1"},
		"the one that would stand by": {[]float64{slow, slow, slow, fast}, []uint32{1, 2, 3, 90}, "s3"},
		"also where nothing is said":  {[]float64{slow / 10, slow / 10, slow / 10, fast}, nil, "s3"}, // some 10 s are over before it is asked,
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				w := newWorld(t, 24<<20)
				speeds := NewSpeeds()
				all := neighbours(w, c.rates, c.far...)
				know := func(o *Options) { o.Speeds = speeds }
				p, err := once(t, w, know, all...)
				if err != nil {
					t.Fatal(err)
				}
				first := from(p, c.fast).Bytes
				t.Logf("%d of %d bytes came from the fast one", first, p.Wire)
				if first < p.Wire/4 { // a near one has to be measured first
					t.Errorf("the fast one sent %d of %d bytes: %+v", first, p.Wire, p.Sources)
				}
				w2 := newWorld(t, 24<<20)
				p, err = once(t, w2, know, neighbours(w2, c.rates, c.far...)...)
				if err != nil {
					t.Fatal(err)
				}
				if again := from(p, c.fast).Bytes; again < p.Wire/2 {
					t.Errorf("the next time it sent %d of %d bytes, after %d", again, p.Wire, first)
				}
			})
		})
	}
}

// known is a whole holder of which something was measured.
func known(name string, far uint32, rate float64, at time.Time) *place {
	p := &place{key: name, speed: &speed{rate: rate, at: at}}
	p.far.Store(far)
	return p
}

// What is not measured is asked by its distance: of the farther ones one thing at a time.
func TestColdStart(t *testing.T) {
	now := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		far  [4]uint32
		rate [4]float64
		want [4]int // flights at once
	}{
		"nothing is said":         {want: [4]int{3, 3, 3, 1}},
		"nothing is measured":     {far: [4]uint32{5, 40, 40, 0}, want: [4]int{3, 1, 1, 1}},
		"the far ones are":        {far: [4]uint32{5, 40, 0, 0}, rate: [4]float64{0, 1, 1, 0}, want: [4]int{3, 3, 3, 1}},
		"two are near":            {far: [4]uint32{5, 5, 6, 7}, want: [4]int{3, 3, 1, 1}},
		"what is said of none":    {rate: [4]float64{1, 0, 1, 0}, want: [4]int{3, 3, 3, 1}},
		"the nearest is measured": {far: [4]uint32{5, 6, 7, 8}, rate: [4]float64{1, 0, 0, 0}, want: [4]int{3, 1, 1, 1}},
	} {
		p := &places{now: func() time.Time { return now }}
		for i := range c.far {
			p.all = append(p.all, known(fmt.Sprint(i), c.far[i], c.rate[i], now))
		}
		d := &dispatcher{r: &run{places: p}}
		for i, s := range p.all {
			if got := d.streams(s); got != c.want[i] {
				t.Errorf("%s: source %d may have %d flights, want %d", name, i, got, c.want[i])
			}
		}
	}
}

func TestOrderByDistance(t *testing.T) {
	now := time.Unix(1e9, 0)
	list := []*place{known("far and fast", 90, 8, now), known("slow", 1, 1, now), known("near", 5, 5, now), known("farther", 6, 7, now),
		known("nothing is said", 0, 9, now), known("nothing is measured", 7, 0, now), known("slower", 3, 3, now)}
	rank(list)
	var got []string
	for _, s := range list {
		got = append(got, s.key)
	}
	want := []string{"near", "farther", "nothing is measured", "far and fast", "nothing is said", "slower", "slow"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestChoiceByDistance(t *testing.T) {
	now := time.Unix(1e9, 0)
	of := func(name string, far uint32, rate float64, age time.Duration) *place {
		return known(name, far, rate, now.Add(-age))
	}
	const old = fades + time.Minute
	for name, c := range map[string]struct {
		all  []*place
		want string
	}{
		"nothing is measured":                   {[]*place{of("a", 1, 0, 0), of("b", 2, 0, 0), of("c", 3, 0, 0), of("d", 4, 0, 0)}, "abcd"},
		"not all of those asked are":            {[]*place{of("a", 1, 1, 0), of("b", 2, 0, 0), of("c", 3, 1, 0), of("d", 4, 9, 0)}, "dbc"},
		"one that is not is tried":              {[]*place{of("a", 1, 1, 0), of("b", 2, 1, 0), of("c", 3, 1, 0), of("d", 4, 0, 0), of("e", 5, 0, 0)}, "abcd"},
		"beside a much faster one":              {[]*place{of("a", 1, 1, 0), of("b", 2, 1, 0), of("c", 3, 1, 0), of("d", 4, 0, 0), of("e", 5, 9, 0)}, "ebcd"},
		"a much faster one takes a place":       {[]*place{of("a", 1, 4, 0), of("b", 2, 1, 0), of("c", 3, 2, 0), of("d", 4, 3, 0)}, "adc"},
		"a little faster is not enough":         {[]*place{of("a", 1, 4, 0), of("b", 2, 2, 0), of("c", 3, 4, 0), of("d", 4, 4, 0)}, "abc"},
		"what was slow long ago is asked again": {[]*place{of("a", 1, 4, 0), of("b", 2, 1, old), of("c", 3, 4, 0), of("d", 4, 9, 0)}, "dbc"},
		"fewer than may be asked":               {[]*place{of("a", 1, 1, 0), of("b", 2, 9, 0)}, "ab"},
	} {
		d := &dispatcher{r: &run{places: &places{now: func() time.Time { return now }}}, began: now}
		chosen, standing := d.choose(c.all)
		got := ""
		for _, s := range chosen {
			got += s.key
		}
		if got != c.want || len(chosen)+len(standing) != len(c.all) {
			t.Errorf("%s: chose %s of %d, want %s", name, got, len(c.all), c.want)
		}
	}
}

// Where nothing is said of distances a copy keeps to its first sources for a while, and as long as another region makes it, too.
func TestChoiceWithoutDistances(t *testing.T) {
	now := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		rates   []float64 // of a, b and so on
		age     time.Duration
		members int
		flies   time.Duration // a flight from each that is not measured
		came    int64         // bytes by it
		want    string
	}{
		"it has just begun":                    {[]float64{1, 1, 1, 0}, trialAfter - 1, 0, 0, 0, "abc"},
		"and a much faster one is known":       {[]float64{1, 1, 1, 0, 9}, trialAfter - 1, 0, 0, 0, "ebc"},
		"one that is not measured is tried":    {[]float64{1, 9, 1, 0, 0}, trialAfter, 0, 0, 0, "abcd"},
		"beside a much faster one":             {[]float64{1, 1, 1, 0, 9}, trialAfter, 0, 0, 0, "ebcd"},
		"and not for ever":                     {[]float64{1, 1, 1, 0}, trialAfter, 0, trialAfter, 0, "abc"},
		"a much faster one takes a place":      {[]float64{2, 1, 2, 9}, trialAfter, 0, 0, 0, "adc"},
		"a little faster is not enough":        {[]float64{1, 1, 1, 1.5}, trialAfter, 0, 0, 0, "abc"},
		"nothing ever came from a":             {[]float64{0, 1, 1, 1.5}, trialAfter, 0, trialAfter, 0, "dbc"},
		"much came, and nothing has landed":    {[]float64{0, 1, 1, 1.5}, trialAfter, 0, trialAfter, 10, "abc"},
		"something may come soon":              {[]float64{0, 1, 1, 1.5}, trialAfter, 0, trialAfter - 1, 0, "abc"},
		"another region makes the copy":        {[]float64{1, 1, 1, 9}, trialAfter, 1, 0, 0, "abc"},
		"and may need who was not measured":    {[]float64{1, 1, 1, 0}, trialAfter, 1, 0, 0, "abc"},
		"nobody stands by, whatever they show": {[]float64{1, 1, 9}, trialAfter, 0, 0, 0, "abc"},
	} {
		d := &dispatcher{r: &run{places: &places{now: func() time.Time { return now }}}, began: now.Add(-c.age), members: make([]*member, c.members), flights: map[*flight]bool{}}
		var all []*place
		for i, rate := range c.rates {
			all = append(all, known(string(rune('a'+i)), 0, rate, now))
			if c.flies > 0 && rate == 0 {
				f := &flight{from: all[i], began: now.Add(-c.flies)}
				f.bytes.Store(c.came)
				d.flights[f] = true
			}
		}
		chosen, standing := d.choose(all)
		got := ""
		for _, s := range chosen {
			got += s.key
		}
		if got != c.want || len(chosen)+len(standing) != len(all) {
			t.Errorf("%s: chose %s of %d, want %s", name, got, len(all), c.want)
		}
	}
}
