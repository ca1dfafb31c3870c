package main

import (
	"bufio"
	"slices"
	"strings"
	"testing"
)

// A package can crash in one round and have an ordinary failure in another.
func TestACrashInOneRoundIsFlaky(t *testing.T) {
	const events = `{"Action":"fail","Package":"p","Test":"TestA"}
{"Action":"fail","Package":"p"}
{"Action":"fail","Package":"p"}
{"Action":"pass","Package":"p","Test":"TestA"}
{"Action":"pass","Package":"p"}
`
	r := newReport(&strings.Builder{})
	if err := r.read(bufio.NewReader(strings.NewReader(events))); err != nil {
		t.Fatal(err)
	}
	if want := []string{"flaky p: failed 1 of 3 runs", "flaky p TestA: failed 1 of 2 runs"}; !slices.Equal(r.unstable(), want) {
		t.Errorf("got %q, want %q", r.unstable(), want)
	}
}
