package machine_test

import (
	"slices"
	"strings"
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/feature"
)

// wantAlerts compares the status and the note of all alerts in the log.
func (r *harness) wantAlerts(want ...string) {
	r.t.Helper()
	var got []string
	for _, e := range r.m.View().RecentEvents() {
		if e.Category == gallery.CategoryAlert {
			got = append(got, e.Status+" "+e.Note)
			if !gallery.InScope(sub.Scope(), e.Resource) || !strings.Contains(e.Resource, "/images/debian/") {
				r.t.Errorf("an alert on %s", e.Resource)
			}
		}
	}
	if !slices.Equal(got, want) {
		r.t.Errorf("got %q, want %q", got, want)
	}
}

func TestAlertsOfARollout(t *testing.T) {
	r := channelHarness(t, 3)
	r.do(setStable(1))
	r.startRollout(2)
	r.stopRollout(gallery.RolloutPaused, gallery.RolloutByRequest)
	r.stopRollout(gallery.RolloutAborted, gallery.RolloutByRequest)
	r.startRollout(2)
	r.stopRollout(gallery.RolloutHalted, gallery.RolloutByDeadline)
	r.stopRollout(gallery.RolloutHalted, gallery.RolloutByDeadline)
	r.do(setStable(2))
	r.startRollout(3)
	r.stopRollout(gallery.RolloutAborted, gallery.RolloutByFailures)
	r.wantAlerts(
		"Succeeded g/debian/stable: rollout of 1.0.2 aborted (request)",
		"Failed g/debian/stable: rollout of 1.0.2 halted (deadline)",
		"Succeeded g/debian/stable: rollout of 1.0.2 aborted (move)",
		"Failed g/debian/stable: rollout of 1.0.3 aborted (failures)")
}

func TestAlertsOfAReplication(t *testing.T) {
	for clusterVersion, want := range map[uint32][]string{
		feature.Alerts - 1: nil,
		feature.Alerts: {"Failed g/debian/1.0.1: replication to b failed (VerificationFailed)",
			"Succeeded g/debian/1.0.1: replication to b has recovered"},
	} {
		r := newHarness(t)
		r.bootstrapAt(clusterVersion, "a", "b")
		d := r.publish(1, 1)
		r.do(&command.VersionPut{Version: version(1, d, "a", "a", "b")})
		r.do(&command.VersionPut{Version: version(2, d, "a", "a")})
		for _, reason := range []gallery.Reason{gallery.ReasonUnreachable, gallery.ReasonVerification, gallery.ReasonStoreFull} {
			g := r.claim(key(d, "b", 1), 2)
			r.do(&command.ReplicaFail{Replica: key(d, "b", 1), Epoch: g.Replica.Claim.Epoch, Reason: reason, Error: "secret"})
		}
		r.replicate(1, key(d, "b", 1), 2)
		r.wantAlerts(want...)
	}
}
