package deltas

import (
	"context"
	"errors"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"loggia/internal/deltapolicy"
	"loggia/transfer/chunk"
	"loggia/transfer/delta"
)

type readerFunc func(dst []byte) error

func (f readerFunc) ReadChunks(_ context.Context, _ []chunk.Ref, dst []byte) error { return f(dst) }

func TestSearchEndsWhenItCannotSaveTime(t *testing.T) {
	trees := &countedTrees{nodes: map[chunk.ID][]byte{}}
	base, disk := trees.add(t, "disk", 140), trees.add(t, "disk", 170) // the search has 3 steps, and in mode auto a probe
	for name, c := range map[string]struct {
		mode         string
		first, later time.Duration
		err          error
		reads        int
	}{
		"a busy machine":          {deltapolicy.Auto, 20 * time.Millisecond, 600 * time.Millisecond, nil, 4},
		"a distant store":         {deltapolicy.Auto, 200 * time.Millisecond, 0, nil, 1},
		"a store that slows down": {deltapolicy.Auto, time.Millisecond, 3 * time.Second, nil, 2},
		"forced deltas":           {deltapolicy.Always, time.Second, 3 * time.Second, nil, 3},
		"damage":                  {deltapolicy.Always, 0, 0, errors.New("bad frame"), 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			reads, delay := 0, c.first
			store := readerFunc(func([]byte) error {
				time.Sleep(delay)
				reads, delay = reads+1, c.later
				return c.err
			})
			var clock searchClock
			index, err := delta.NewIndex(t.Context(), base, disk, delta.Window{End: math.MaxInt64})
			for err == nil && !index.Complete() {
				err = clock.step(t.Context(), index, store, c.mode)
			}
			if err != nil || reads != c.reads {
				t.Errorf("%s: %d reads, want %d; %v", name, reads, c.reads, err)
			}
		})
	}
}

func TestDamageOutsideTheWindowLeavesANarrowIndex(t *testing.T) {
	trees := &countedTrees{nodes: map[chunk.ID][]byte{}}
	s := &sending{base: trees.add(t, "disk", 2), disk: trees.add(t, "disk", 3)}
	shared := trees.add(t, "disk", 1).Root.Top
	trees.nodes[shared][20]++
	window := delta.Window{End: math.MaxInt64}
	if _, err := delta.NewIndex(t.Context(), s.base, s.disk, window); err == nil {
		t.Fatal("the search did not read the damaged leaf")
	}
	if _, err := s.newIndex(t.Context(), window, 0); err != nil {
		t.Error(err)
	}
}

func TestDistantStoreIsSearchedOnlyForForcedDeltas(t *testing.T) {
	trees := &countedTrees{nodes: map[chunk.ID][]byte{}}
	s := &sending{engine: &Engine{}, base: trees.add(t, "disk", 140), disk: trees.add(t, "disk", 170)}
	for _, c := range []struct {
		mode     string
		latency  time.Duration
		searches bool
	}{{deltapolicy.Auto, distantRead, false}, {deltapolicy.Auto, distantRead / 2, true}, {deltapolicy.Always, distantRead, true}} {
		s.engine.o.Mode = c.mode
		index, err := s.newIndex(t.Context(), delta.Window{End: math.MaxInt64}, c.latency)
		if err != nil {
			t.Fatal(err)
		}
		if searches, _ := index.Searching(); searches != c.searches {
			t.Errorf("%+v: got %v", c, searches)
		}
	}
}
