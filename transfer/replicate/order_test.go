package replicate

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"loggia/transfer/buffer"
)

// An unmeasured source in the list must not keep a fast source behind a slow one.
func TestRankWithoutDistances(t *testing.T) {
	for _, tc := range []struct {
		rates []float64
		want  []int // indexes into rates
	}{
		{[]float64{1, 0, 2}, []int{1, 2, 0}},
		{[]float64{0, 0, 0}, []int{0, 1, 2}},
		{[]float64{1, 3, 2}, []int{1, 2, 0}},
		{[]float64{5, 0, 5, 0, 7}, []int{1, 3, 4, 0, 2}},
	} {
		var list []*sourceState
		for i, rate := range tc.rates {
			list = append(list, &sourceState{key: fmt.Sprint(i), speed: &speed{rate: rate}})
		}
		rank(list)
		for i, s := range list {
			if s.key != fmt.Sprint(tc.want[i]) {
				t.Errorf("rates %v: position %d has %s, want %d", tc.rates, i, s.key, tc.want[i])
			}
		}
	}
}

// Both comparisons are antisymmetric and transitive.
func TestRanksAreOrders(t *testing.T) {
	var all []ranked
	for _, rate := range []float64{0, 1, 2, 9} {
		for _, far := range []uint32{0, 1, 5} {
			for class := range 3 {
				all = append(all, ranked{rate: rate, cost: far, class: class})
			}
		}
	}
	for name, compare := range map[string]func(a, b ranked) int{"rate": byRate, "distance": byLinkCost} {
		for _, a := range all {
			for _, b := range all {
				if compare(a, b) != -compare(b, a) {
					t.Fatalf("%s: %+v and %+v", name, a, b)
				}
				if i := slices.IndexFunc(all, func(c ranked) bool { return compare(a, b) <= 0 && compare(b, c) <= 0 && compare(a, c) > 0 }); i >= 0 {
					t.Fatalf("%s: %+v, %+v and %+v", name, a, b, all[i])
				}
			}
		}
	}
}

func TestByResponseTime(t *testing.T) {
	const ms = time.Millisecond
	now := time.Unix(1e9, 0)
	for name, tc := range map[string]struct {
		known []*speed
		bytes int64
		want  []int // indexes into known
	}{
		"nothing is known": {known: []*speed{{}, {}, {}}, want: []int{0, 1, 2}},
		"by round trip": {
			known: []*speed{withRTT(200*ms, &speed{}), withRTT(30*ms, &speed{}), withRTT(ms, &speed{})},
			want:  []int{2, 1, 0}},
		"unmeasured keeps its position": {
			known: []*speed{withRTT(200*ms, &speed{}), {}, withRTT(ms, &speed{})},
			want:  []int{2, 1, 0}},
		"the first is not known": {
			known: []*speed{{}, withRTT(200*ms, &speed{}), withRTT(ms, &speed{})},
			want:  []int{0, 2, 1}},
		"alike": {
			known: []*speed{withRTT(6*ms, &speed{}), withRTT(5*ms, &speed{}), withRTT(ms, &speed{})},
			want:  []int{0, 1, 2}},
		"slow link, few bytes": {
			known: []*speed{withRTT(ms, &speed{rate: 1e6}), withRTT(30*ms, &speed{rate: 50e6})}, bytes: 9e3,
			want: []int{0, 1}},
		"slow link, many bytes": {
			known: []*speed{withRTT(ms, &speed{rate: 1e6}), withRTT(30*ms, &speed{rate: 50e6})}, bytes: 6e6,
			want: []int{1, 0}},
		"the nearest failed": {
			known: []*speed{withRTT(ms, &speed{failedAt: now.Add(-time.Minute)}), withRTT(200*ms, &speed{}), {}},
			want:  []int{1, 2, 0}},
		"it failed long ago": {
			known: []*speed{withRTT(200*ms, &speed{}), withRTT(ms, &speed{failedAt: now.Add(-time.Hour)})},
			want:  []int{1, 0}},
	} {
		p := &sourceSet{clock: clockAt{&now}}
		for i, s := range tc.known {
			p.all = append(p.all, &sourceState{key: fmt.Sprint(i), speed: s})
		}
		for i, s := range p.byResponseTime(tc.bytes) {
			if s.key != fmt.Sprint(tc.want[i]) {
				t.Errorf("%s: position %d has %s, want %d", name, i, s.key, tc.want[i])
			}
		}
	}
}

// After one run has measured two sources, the next reads its trees from the nearer one, although it is listed last.
func TestTreesComeFromFastestResponder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := smallFixture(t, 16<<20)
		w.to.Scratch = buffer.New(64 << 20) // each response uses 5 MiB, and would otherwise wait for memory
		far, near := newRegionSource("far", w.from, w.to), newRegionSource("near", w.from, w.to)
		sources := []Source{at(far, 200*time.Millisecond), at(near, time.Millisecond)}
		speeds := NewSpeeds()
		if _, err := runAndCheck(t, w, func(o *Options) { o.Speeds = speeds }, sources...); err != nil {
			t.Fatal(err)
		}
		if far.asked.Load() == 0 || near.asked.Load() == 0 {
			t.Fatalf("the copy asked the far one %d times and the near one %d times: nothing is measured", far.asked.Load(), near.asked.Load())
		}
		far.asked.Store(0)
		near.asked.Store(0)
		o := optionsFor(t, w.to, w.v2, &progressChecker{t: t}, sources...)
		o.Speeds = speeds
		if _, err := Peek(t.Context(), o); err != nil {
			t.Fatal(err)
		}
		if far.asked.Load() != 0 || near.asked.Load() == 0 {
			t.Errorf("the far one was asked %d times, the near one %d times", far.asked.Load(), near.asked.Load())
		}
	})
}
