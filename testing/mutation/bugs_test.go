package main

import (
	"go/parser"
	"go/token"
	"testing"
)

// Each bug's quoted code must exist, and the mutated file must parse.
func TestBugsApplyToCurrentCode(t *testing.T) {
	if len(bugs) < 25 {
		t.Errorf("%d bugs, want 25 at least", len(bugs))
	}
	names := map[string]bool{}
	for _, b := range bugs {
		if names[b.name] {
			t.Errorf("two bugs are called %q", b.name)
		}
		names[b.name] = true
		source, err := b.mutatedSource("../..")
		if err != nil {
			t.Errorf("%s: %v", b.name, err)
			continue
		}
		if _, err := parser.ParseFile(token.NewFileSet(), b.file, source, 0); err != nil {
			t.Errorf("%s: %v", b.name, err)
		}
	}
}

func TestOnlyAFailedTestCatchesABug(t *testing.T) {
	for _, c := range []struct{ violates, out, want string }{
		{"", "--- FAIL: TestA (0.1s)", "TestA"},
		{"", "panic: runtime error", "panic"},
		{"", "panic: test timed out after 10m0s", ""},
		{"", "FAIL loggia/a [build failed]", ""},
		{"nodes agree", "--- FAIL: TestModel (1s)\nviolated: nodes agree: a1", "TestModel"},
		{"nodes agree", "--- FAIL: TestModel (1s)\nviolated: another promise", ""},
	} {
		b := bug{violates: c.violates}
		if got, err := b.failedTest(c.out); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("%q: got %q, %v, want %q", c.out, got, err, c.want)
		}
	}
}

func TestUnbiasedRunNamesTheSeed(t *testing.T) {
	for out, want := range map[string]string{
		"--- FAIL: TestModel (9s)\n    --- FAIL: TestModel/12 (1s)": "`TestModel`, seed 12",
		"panic: runtime error":         "A panic",
		"FAIL loggia/a [build failed]": "",
	} {
		if got, err := failedSeed(out); got != want || (err != nil) != (want == "") {
			t.Errorf("%q: got %q, %v, want %q", out, got, err, want)
		}
	}
}
