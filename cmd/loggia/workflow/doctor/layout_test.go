package doctor

import (
	"strings"
	"testing"

	v1 "loggia/api/v1"
)

func TestLayout(t *testing.T) {
	// Each letter is a node in the region of that name. Capitals vote.
	for nodes, want := range map[string]string{
		"W": "", "WWW": "", "WEX": "", "WWEEX": "", "WEXabc": "",
		"We": "w", "WWE": "w", "WWEx": "w", "WWWEX": "w", "WWEX": "w", "WE": "ew",
	} {
		var peers []v1.RaftPeer
		for _, n := range nodes {
			peers = append(peers, v1.RaftPeer{Region: strings.ToLower(string(n)), Voter: n < 'a'})
		}
		var d doctor
		d.checkLayout(peers)
		got := ""
		for _, f := range d.findings {
			got += f.Subject
			if f.Status != Warning {
				t.Errorf("%s: %+v", nodes, f)
			}
		}
		if got != want {
			t.Errorf("%s: warned of %q, want %q", nodes, got, want)
		}
	}
}
