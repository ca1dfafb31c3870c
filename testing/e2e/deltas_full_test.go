//go:build full

package e2e

import (
	"testing"

	"loggia/api/v1"
)

func TestEncryptedDeltas(t *testing.T) {
	t.Parallel()
	s := federateWith(t, []string{"a", "b", "c"}, nil, "deltas: {mode: always}\n")
	one := markedImage(t)
	two := rebuild(t, one, one+".2")
	s.ok(t, "encryption-set", "create", "prod")
	s.ok(t, "publish", one, "g/i/1.0.0", "--encryption-set", "prod", "--regions", "a,b")
	s.ok(t, "publish", two, "g/i/2.0.0", "--encryption-set", "prod", "--regions", "a,b")
	if r := read[v1.VersionStatus](t, s.user, "status", "g/i/2.0.0").Regions[1].Replicas[0]; r.Sent == 0 || r.Sent > r.Total/10 {
		t.Errorf("sent %d of %d bytes", r.Sent, r.Total)
	}
	pullsDeltas(t, s.at("b"), true, "g/i/2.0.0", one, two)
	s.ok(t, "verify", "--region", "b")
	if markers, frames := s.scanStores(t); markers+frames > 0 {
		t.Errorf("the stores hold %d markers and %d unencrypted data frames", markers, frames)
	}
}
