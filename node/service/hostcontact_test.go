package service

import (
	"context"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
)

// leaderContacts has the last contacts that the leader knows, by host name.
type leaderContacts map[string]time.Time

func (c leaderContacts) LastContacts(_ context.Context, hosts []gallery.HostRef) (out []time.Time) {
	for _, host := range hosts {
		out = append(out, c[host.Name])
	}
	return out
}

func TestLastContactIsUncertainUntilTheLeaderHearsFromAHost(t *testing.T) {
	stored := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	hosts := []v1.Host{
		{Name: "heard", State: v1.HostReady, LastContact: stored},
		{Name: "unheard", State: v1.HostReady, LastContact: stored},
		{Name: "offline", State: v1.HostOffline, LastContact: stored},
		{Name: "new", State: v1.HostNew},
	}
	s := &Hosts{core: &core{o: Options{Fleet: leaderContacts{"heard": stored.Add(time.Hour)}}}}
	s.addContacts(t.Context(), "", hosts)
	for _, host := range hosts {
		if host.LastContactUncertain != (host.Name == "unheard") || host.LastContact.After(stored) != (host.Name == "heard") {
			t.Errorf("%s: last contact %v, uncertain: %v", host.Name, host.LastContact, host.LastContactUncertain)
		}
	}
}
