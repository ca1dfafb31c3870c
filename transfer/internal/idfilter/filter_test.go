package idfilter

import (
	"fmt"
	"testing"

	"loggia/internal/digest"
)

func TestAcceptsItsIDsAndFewOthers(t *testing.T) {
	const n = 10_000
	f := New(n)
	for i := range n {
		f.Add(digest.Of(fmt.Append(nil, i)))
	}
	others := 0
	for i := range n {
		if !f.MayHave(digest.Of(fmt.Append(nil, i))) {
			t.Fatalf("id %d is missing", i)
		}
		if f.MayHave(digest.Of(fmt.Append(nil, n+i))) {
			others++
		}
	}
	if others > n/100 {
		t.Errorf("%d of %d other ids are accepted", others, n)
	}
}
