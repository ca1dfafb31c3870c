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
