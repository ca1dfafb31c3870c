package main

import (
	"path/filepath"
	"strings"
	"testing"

	"loggia/testing/bench/measure"
)

func TestListsVerdictsOfOtherBenchmarks(t *testing.T) {
	dir := t.TempDir()
	var found measure.Verdicts
	found.AtMost("sent again", 2, 1.3, "")
	if err := measure.WriteJSON(filepath.Join(dir, "faults", "faults.json"), found); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := printElsewhere(&out, dir); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"NOT MET: sent again", "make bench NAME=memory, has not run here"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in:\n%s", want, &out)
		}
	}
}
