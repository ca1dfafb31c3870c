package clustercmd

import (
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
)

func TestLinkTable(t *testing.T) {
	links := []v1.RegionLink{
		{Region: "a", Peer: "b", State: v1.LinkDown, Failures: []v1.LinkFailure{{To: "b:7443", Error: "no response"}, {}}},
		{Region: "c", Peer: "a", State: v1.LinkUp, RTT: 0.04, BacklogReplicas: 2, BacklogBytes: 3 << 20},
	}
	want := []string{"a|b|down|-|-|-|b:7443: no response (and 1 more)", "c|a|up|-|40.0 ms|3.0 MiB in 2 replicas|-"}
	for i, row := range linkTable(links, time.Now()).Rows {
		if got := strings.Join(row, "|"); got != want[i] {
			t.Errorf("got %s, want %s", got, want[i])
		}
	}
	if got := omittedLinks(links); !strings.Contains(got, "2 links, 1 with failures and 1 with a backlog") {
		t.Error(got)
	}
}
