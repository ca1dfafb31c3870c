package reach

import (
	"fmt"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

func TestRecordedTrust(t *testing.T) {
	var cas []string
	for i := range 18 {
		cas = append(cas, fmt.Sprintf("%02x%062d", i, 0))
	}
	for _, c := range []struct {
		addresses  int
		configured *v1.ConfiguredTrust
		want       string
	}{
		{3, nil, "2 unknown"},
		{3, &v1.ConfiguredTrust{CAs: cas[1:3]}, "3 none"},
		{3, &v1.ConfiguredTrust{CAs: cas[2:]}, "13 more"},
		{40, &v1.ConfiguredTrust{CAs: cas[2:]}, "2 more"},
		{40, &v1.ConfiguredTrust{System: true}, "2 system"},
	} {
		s := state.New()
		tx := s.Begin(1, 1, time.Now())
		state.Put(tx, &gallery.Cluster{ID: "c"})
		if err := tx.Commit(); err != nil {
			t.Fatal(err)
		}
		var agent gallery.HostAgent
		Record(s.View(), &agent, &v1.KnownConnection{Addresses: make([]string, c.addresses), CAs: cas[:2], Configured: c.configured}, "")
		listed, others := Trust(agent)
		if got := fmt.Sprint(len(listed), " ", others); got != c.want || len(agent.Addresses+agent.CAs) > maxKnownBytes {
			t.Errorf("got %s in %d bytes, want %s", got, len(agent.Addresses+agent.CAs), c.want)
		}
	}
}
