package storeorder

import (
	"slices"
	"testing"
)

func itself(f Facts) Facts { return f }

func TestEachPreferenceOutweighsAllLaterOnes(t *testing.T) {
	flaws := []func(*Facts){
		func(f *Facts) { f.Sharing.InStore = 1 },
		func(f *Facts) { f.Sharing.InZone = 2 },
		func(f *Facts) { f.Fit = Unhealthy },
		func(f *Facts) { f.Related = false },
		func(f *Facts) { f.Nodes = 1 },
		func(f *Facts) { f.Free = 49 },
	}
	for i, flaw := range flaws {
		better := Facts{Fit: EnoughSpace, Related: true, Nodes: 2, Free: 100, FreeKnown: true}
		worse := better
		flaw(&worse)
		for _, later := range flaws[i+1:] {
			later(&better)
		}
		for _, stores := range [][]Facts{{worse, better}, {better, worse}} {
			if got := Best(stores, itself); !slices.Equal(got, []Facts{better}) {
				t.Errorf("got %+v of %+v", got, stores)
			}
		}
	}
}

func TestSimilarOrUnknownSpaceDecidesNothing(t *testing.T) {
	for _, stores := range [][]Facts{nil, {{Free: -4, FreeKnown: true}}, {{Free: 50, FreeKnown: true}, {}, {Free: 100, FreeKnown: true}}} {
		if got := Best(stores, itself); !slices.Equal(got, stores) {
			t.Errorf("got %+v of %+v", got, stores)
		}
	}
}
