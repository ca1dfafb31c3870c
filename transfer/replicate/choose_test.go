package replicate

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/testing/harness/scale"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
)

// distant is a source with a link cost.
type distant struct {
	Source
	far uint32
}

func (d *distant) Distance() uint32 { return d.far }

// paced limits each request to rate bytes per second.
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

// completeSources returns complete sources with the given rates and link costs.
func completeSources(w *fixture, rates []float64, far ...uint32) (all []Source) {
	w.to.Scratch = buffer.New(128 << 20) // each response uses 5 MiB
	for i, e := range rates {
		d := &distant{Source: paced(newRegionSource(fmt.Sprint("s", i), w.from.Node(), w.to), e)}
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

// A replication that is too short for measurements uses mostly the nearest source.
func TestNearestSourceIsPreferred(t *testing.T) {
	var sent [4]int64
	for range 6 { // one run has so few pieces that their sizes decide the result
		synctest.Test(t, func(t *testing.T) {
			w := freshFixture(t, randomDisk(8<<20))
			p, err := runAndCheck(t, w, nil, completeSources(w, []float64{slow, slow, slow, slow}, 5, 40, 0, 0)...)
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
			t.Errorf("the nearest sent %d bytes, source %d sent %d", sent[0], i, sent[i])
		}
	}
	t.Logf("bytes by source: %v", sent)
}

// Without link costs, standby sources are not used in a short run or in a run with peers.
func TestStandbyIsUnusedWithoutLinkCosts(t *testing.T) {
	for name, c := range map[string]struct {
		rates []float64
		peer  bool
		size  int
	}{
		"short run":       {[]float64{fast, fast, fast, fast}, false, scale.Of(24<<20, 48<<20)},
		"run with a peer": {[]float64{slow, slow, slow, fast}, true, 48 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := freshFixture(t, randomDisk(c.size))
				all := completeSources(w, c.rates)
				if c.peer {
					all = append(all, &announcer{Source: newRegionSource("member", w.from, w.to), have: announceSpanPerSecond})
				}
				p, err := runAndCheck(t, w, nil, all...)
				if err != nil {
					t.Fatal(err)
				}
				if n := from(p, "s3").Bytes; n != 0 {
					t.Errorf("%d bytes came from the standby source", n)
				}
			})
		})
	}
}

// announceSpanPerSecond announces one more span every second.
func announceSpanPerSecond(ctx context.Context, m Mark) (Have, error) {
	pause(ctx, nil, time.Second)
	return Have{Mark: Mark{Epoch: 1, Seq: m.Seq + 1}, Spans: []SpanPieces{{int64(m.Seq), 1<<maxGroups - 1}}}, ctx.Err()
}

// A distant, fast source wins over slow, nearby ones, even from standby. The next run prefers it from the start.
func TestFarAndFastWins(t *testing.T) {
	for name, c := range map[string]struct {
		rates []float64
		far   []uint32
		fast  string
	}{
		"one of two":         {[]float64{slow, fast}, []uint32{1, 90}, "s1"},
		"from standby":       {[]float64{slow, slow, slow, fast}, []uint32{1, 2, 3, 90}, "s3"},
		"without link costs": {[]float64{slow / 10, slow / 10, slow / 10, fast}, nil, "s3"}, // its trial starts after 10 s
	} {
		if testing.Short() && name != "from standby" || !scale.Full && name == "one of two" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newFixture(t, 24<<20)
				speeds := NewSpeeds()
				all := completeSources(w, c.rates, c.far...)
				know := func(o *Options) { o.Speeds = speeds }
				p, err := runAndCheck(t, w, know, all...)
				if err != nil {
					t.Fatal(err)
				}
				first := from(p, c.fast).Bytes
				t.Logf("%d of %d bytes came from the fast one", first, p.Wire)
				if first < p.Wire/4 { // the nearby source is measured first
					t.Errorf("the fast one sent %d of %d bytes: %+v", first, p.Wire, p.Sources)
				}
				w2 := newFixture(t, 24<<20)
				p, err = runAndCheck(t, w2, know, completeSources(w2, c.rates, c.far...)...)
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

// known returns a complete source with a measured rate.
func known(name string, far uint32, rate float64, at time.Time) *sourceState {
	p := &sourceState{key: name, speed: &speed{rate: rate, at: at}}
	p.linkCost.Store(far)
	return p
}

// Unmeasured sources get one request at a time, except for the nearest.
func TestColdStart(t *testing.T) {
	now := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		far  [4]uint32
		rate [4]float64
		want [4]int // concurrent requests
	}{
		"no link costs":                {want: [4]int{3, 3, 3, 1}},
		"nothing is measured":          {far: [4]uint32{5, 40, 40, 0}, want: [4]int{3, 1, 1, 1}},
		"distant sources are measured": {far: [4]uint32{5, 40, 0, 0}, rate: [4]float64{0, 1, 1, 0}, want: [4]int{3, 3, 3, 1}},
		"two are near":                 {far: [4]uint32{5, 5, 6, 7}, want: [4]int{3, 3, 1, 1}},
		"measured, without link costs": {rate: [4]float64{1, 0, 1, 0}, want: [4]int{3, 3, 3, 1}},
		"the nearest is measured":      {far: [4]uint32{5, 6, 7, 8}, rate: [4]float64{1, 0, 0, 0}, want: [4]int{3, 1, 1, 1}},
	} {
		p := &sourceSet{clock: clockAt{&now}}
		for i := range c.far {
			p.all = append(p.all, known(fmt.Sprint(i), c.far[i], c.rate[i], now))
		}
		d := &dispatcher{r: &run{sourceSet: p}}
		for i, s := range p.all {
			if got := d.streams(s); got != c.want[i] {
				t.Errorf("%s: source %d may have %d requests, want %d", name, i, got, c.want[i])
			}
		}
	}
}

func TestOrderByDistance(t *testing.T) {
	now := time.Unix(1e9, 0)
	list := []*sourceState{known("far and fast", 90, 8, now), known("slow", 1, 1, now), known("near", 5, 5, now), known("farther", 6, 7, now),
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
	of := func(name string, far uint32, rate float64, age time.Duration) *sourceState {
		return known(name, far, rate, now.Add(-age))
	}
	const old = measurementTTL + time.Minute
	for name, c := range map[string]struct {
		all  []*sourceState
		want string
	}{
		"nothing is measured":                       {[]*sourceState{of("a", 1, 0, 0), of("b", 2, 0, 0), of("c", 3, 0, 0), of("d", 4, 0, 0)}, "abcd"},
		"an active source is unmeasured":            {[]*sourceState{of("a", 1, 1, 0), of("b", 2, 0, 0), of("c", 3, 1, 0), of("d", 4, 9, 0)}, "dbc"},
		"an unmeasured standby source gets a trial": {[]*sourceState{of("a", 1, 1, 0), of("b", 2, 1, 0), of("c", 3, 1, 0), of("d", 4, 0, 0), of("e", 5, 0, 0)}, "abcd"},
		"trial and replacement":                     {[]*sourceState{of("a", 1, 1, 0), of("b", 2, 1, 0), of("c", 3, 1, 0), of("d", 4, 0, 0), of("e", 5, 9, 0)}, "ebcd"},
		"a much faster source replaces the slowest": {[]*sourceState{of("a", 1, 4, 0), of("b", 2, 1, 0), of("c", 3, 2, 0), of("d", 4, 3, 0)}, "adc"},
		"a little faster is not enough":             {[]*sourceState{of("a", 1, 4, 0), of("b", 2, 2, 0), of("c", 3, 4, 0), of("d", 4, 4, 0)}, "abc"},
		"an old measurement is ignored":             {[]*sourceState{of("a", 1, 4, 0), of("b", 2, 1, old), of("c", 3, 4, 0), of("d", 4, 9, 0)}, "dbc"},
		"fewer sources than the maximum":            {[]*sourceState{of("a", 1, 1, 0), of("b", 2, 9, 0)}, "ab"},
	} {
		d := &dispatcher{r: &run{sourceSet: &sourceSet{clock: clockAt{&now}}}, began: now}
		chosen, standby := d.choose(c.all)
		got := ""
		for _, s := range chosen {
			got += s.key
		}
		if got != c.want || len(chosen)+len(standby) != len(c.all) {
			t.Errorf("%s: chose %s of %d, want %s", name, got, len(c.all), c.want)
		}
	}
}

// Without link costs, a run keeps its first sources until trialAfter, and for as long as it has peers.
func TestChoiceWithoutDistances(t *testing.T) {
	now := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		rates []float64 // rates of the sources a, b, ...
		age   time.Duration
		peers int
		flies time.Duration // age of an open request to each unmeasured source
		came  int64         // bytes received by that request
		want  string
	}{
		"no trial at the start":                     {[]float64{1, 1, 1, 0}, trialAfter - 1, 0, 0, 0, "abc"},
		"replacement at the start":                  {[]float64{1, 1, 1, 0, 9}, trialAfter - 1, 0, 0, 0, "ebc"},
		"an unmeasured standby source gets a trial": {[]float64{1, 9, 1, 0, 0}, trialAfter, 0, 0, 0, "abcd"},
		"trial and replacement":                     {[]float64{1, 1, 1, 0, 9}, trialAfter, 0, 0, 0, "ebcd"},
		"a trial ends":                              {[]float64{1, 1, 1, 0}, trialAfter, 0, trialAfter, 0, "abc"},
		"a much faster source replaces the slowest": {[]float64{2, 1, 2, 9}, trialAfter, 0, 0, 0, "adc"},
		"a little faster is not enough":             {[]float64{1, 1, 1, 1.5}, trialAfter, 0, 0, 0, "abc"},
		"a silent source is replaced":               {[]float64{0, 1, 1, 1.5}, trialAfter, 0, trialAfter, 0, "dbc"},
		"an open request counts as a measurement":   {[]float64{0, 1, 1, 1.5}, trialAfter, 0, trialAfter, 10, "abc"},
		"a young request does not count":            {[]float64{0, 1, 1, 1.5}, trialAfter, 0, trialAfter - 1, 0, "abc"},
		"no replacement with peers":                 {[]float64{1, 1, 1, 9}, trialAfter, 1, 0, 0, "abc"},
		"no trial with peers":                       {[]float64{1, 1, 1, 0}, trialAfter, 1, 0, 0, "abc"},
		"no standby sources":                        {[]float64{1, 1, 9}, trialAfter, 0, 0, 0, "abc"},
	} {
		d := &dispatcher{r: &run{sourceSet: &sourceSet{clock: clockAt{&now}}}, began: now.Add(-c.age), peers: make([]*peer, c.peers), requests: map[*request]bool{}}
		var all []*sourceState
		for i, rate := range c.rates {
			all = append(all, known(string(rune('a'+i)), 0, rate, now))
			if c.flies > 0 && rate == 0 {
				f := &request{from: all[i], began: now.Add(-c.flies)}
				f.bytes.Store(c.came)
				d.requests[f] = true
			}
		}
		chosen, standby := d.choose(all)
		got := ""
		for _, s := range chosen {
			got += s.key
		}
		if got != c.want || len(chosen)+len(standby) != len(all) {
			t.Errorf("%s: chose %s of %d, want %s", name, got, len(all), c.want)
		}
	}
}
