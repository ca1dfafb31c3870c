package seeded

import (
	"slices"
	"testing"
)

// named is another run of a test with that name.
type named struct {
	*testing.T
	name string
}

func (n *named) Name() string { return n.name }

func TestSuiteSeedGivesEachCallAFixedSeedOfItsOwn(t *testing.T) {
	t.Setenv("LOGGIA_SEED", "")
	draw := func(suite, name string) []uint64 {
		t.Setenv("LOGGIA_SUITE_SEED", suite)
		run := &named{t, name}
		return []uint64{Seed(run), Seed(run)}
	}
	first := draw("1", "TestA")
	if again := draw("1", "TestA"); !slices.Equal(first, again) {
		t.Errorf("one run got %v, and the next %v", first, again)
	}
	all := slices.Concat(first, draw("1", "TestB"), draw("2", "TestA"), draw("", "TestA"), draw("", "TestA"))
	if slices.Sort(all); len(slices.Compact(slices.Clone(all))) != len(all) {
		t.Errorf("a seed occurs twice in %v", all)
	}

	t.Setenv("LOGGIA_SEED", "7")
	if got := draw("1", "TestA"); got[0] != 7 {
		t.Errorf("LOGGIA_SEED=7 gave %v", got)
	}
}
