package chunk

import (
	"slices"
	"testing"
)

func TestVerified(t *testing.T) {
	ref := func(text string) Ref { return Ref{ID: Hash([]byte(text)), Length: uint32(len(text))} }
	refs := []Ref{ref("one"), ref("TWO"), ref("three"), ref("four"), ref("beyond the end"), ref("")}
	for _, c := range []struct {
		wanted []bool
		want   []string
	}{
		{nil, []string{"one", "nil", "three", "four", "nil", "nil"}},
		{[]bool{false, true, false, true, true, true}, []string{"nil", "nil", "nil", "four", "nil", "nil"}},
	} {
		var got []string
		for _, data := range Verified([]byte("onetwothreefourbeyond"), refs, c.wanted) {
			if data == nil {
				data = []byte("nil")
			}
			got = append(got, string(data))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("wanted is %v: got %q, want %q", c.wanted, got, c.want)
		}
	}
}
