package hostview_test

import (
	"fmt"
	"testing"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/node/hostview"
)

func TestRepeatedReadsOfProgressVisitNoHost(t *testing.T) {
	const hosts = 500
	s := newSite(t)
	s.publish(1)
	s.publish(2)
	s.move("stable", 1)
	for i := range hosts {
		s.report(fmt.Sprint("h", i), "north", s.holding("stable", 1))
	}
	ref := resource.ChannelRef{Image: s.image.Ref, Name: "stable"}
	s.Must(s.Hosts.StartRollout(s.Operator, ref, resource.Write{}, v1.WaveRolloutRequest{Version: "2.0.0", Waves: []string{"100%"}}))
	for ready := range 3 {
		allocations := testing.AllocsPerRun(3, func() {
			r, err := s.Hosts.WaveRollout(s.Operator, ref)
			s.Must(nil, err)
			names, err := s.Hosts.Rollouts(s.Operator, v1.HostQuery{})
			s.Must(nil, err)
			counts := hostview.Count(s.Machine.View(), "")
			if r.Waves[0].Ready != ready || r.Waves[0].Names == nil || names[0].Counts.Ready != ready || counts.Ready != ready {
				t.Fatalf("want %d ready: %+v, %+v, %+v", ready, r, names, counts)
			}
			r.Waves[0].Names, names[0] = nil, v1.Rollout{} // as for a caller with fewer rights
		})
		if allocations >= 2*hosts { // a visit takes more than 10
			t.Errorf("%.0f allocations for %d hosts", allocations, hosts)
		}
		s.report(fmt.Sprint("h", ready), "north", s.holding("stable", 2))
	}
}
