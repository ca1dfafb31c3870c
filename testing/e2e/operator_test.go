package e2e

import (
	"strings"
	"testing"

	"loggia/api/v1"
)

func TestOperatorSafeguards(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a", "b", "c"}, nil)
	a := s.at("a")

	t.Run("expiry hold", func(t *testing.T) {
		a.ok(t, "operator", "expiry", "hold", "audit in progress")
		if due := read[v1.DueExpiry](t, s.at("b"), "operator", "expiry", "resume", "--dry-run"); !due.Held || len(due.Versions) > 0 {
			t.Errorf("the dry run lists %+v", due)
		}
		if out := a.ok(t, "status"); !strings.Contains(out, "audit in progress") || !strings.Contains(out, "operator expiry resume") {
			t.Errorf("status does not show the hold:\n%s", out)
		}
		a.ok(t, "operator", "expiry", "resume")
		if out := a.ok(t, "status"); strings.Contains(out, "audit in progress") {
			t.Errorf("status still shows the hold:\n%s", out)
		}
	})

	t.Run("removing the only node with a key", func(t *testing.T) {
		s.at("b").ok(t, "encryption-set", "create", "prod", "--location", "b")
		ids := map[string]string{}
		for _, m := range read[[]v1.Member](t, a, "members") {
			ids[m.Region] = m.ID
		}
		b := ids["b"]
		a.fails(t, 5, []string{"prod", "encryption.key", "--force"}, "members", "remove", b)
		if members := read[[]v1.Member](t, a, "members"); len(members) != 3 {
			t.Fatalf("members after the refusal: %+v", members)
		}
		a.ok(t, "members", "remove", b, "--force")
		if members := read[[]v1.Member](t, a, "members"); len(members) != 2 || members[0].ID == b || members[1].ID == b {
			t.Errorf("members after --force: %+v", members)
		}
	})
}
