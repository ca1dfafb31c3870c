package node

import (
	"testing"

	"loggia/gallery"
	"loggia/internal/digest"
)

func TestOnlyTheOddOneOutIsOutvoted(t *testing.T) {
	// One letter per voter, the leader first: its hash, or "-" if it did not respond. This node has hash x.
	for voters, want := range map[string]hashVerdict{
		"x": hashConfirmed, "xxx": hashConfirmed, "xxy": hashConfirmed,
		"yxx": hashConfirmed, "yxx-x": hashConfirmed, // the leader is the odd one out
		"xyy": hashOutvoted, "yyx": hashOutvoted, "y": hashOutvoted, "-xyyy": hashOutvoted,
		"yx-": hashDisputed, "xy-": hashDisputed, "yyxx-": hashDisputed,
		"yx": hashOutvoted, "xy": hashDisputed, "yxz": hashOutvoted, // no majority is possible
		"x--": hashUnknown, "-": hashUnknown, "": hashUnknown,
	} {
		poll := hashPoll{voters: len(voters), leader: "0", hashes: map[gallery.NodeID]digest.Digest{}}
		for i, letter := range []byte(voters) {
			if letter != '-' {
				poll.hashes[gallery.NodeID(rune('0'+i))] = digest.Of([]byte{letter})
			}
		}
		if got := poll.verdict(digest.Of([]byte("x"))); got != want {
			t.Errorf("%q: verdict %d, want %d", voters, got, want)
		}
	}
}
