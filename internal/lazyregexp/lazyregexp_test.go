package lazyregexp

import "testing"

func TestCompilesOnceOnFirstUse(t *testing.T) {
	New(`(`) // would panic if it were compiled
	pattern := New(`^a{2}$`)
	first := pattern()
	if !first.MatchString("aa") || first.MatchString("a") {
		t.Errorf("compiled as %s", first)
	}
	if pattern() != first {
		t.Error("the second use compiled the expression again")
	}
}
