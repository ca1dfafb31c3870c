package e2e

import (
	"strings"
	"testing"

	"loggia/api/v1"
)

func TestWithdrawnAccessIsNamed(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a"}, nil)
	leaver := s.with("LOGGIA_TOKEN=" + read[v1.Token](t, s.user, "token", "create", "leaver").Secret)
	create := []string{"members", "join-token", "--region", "b"}
	short, long := leaver.run(t, create...), leaver.run(t, append(create, "--ttl", "10000d")...)
	if !strings.HasPrefix(long.out, "loggia1.") || len(strings.Fields(long.out)) != 1 || short.err != "" {
		t.Errorf("the output must be only the token: %+v, %+v", short, long)
	}
	wantTexts(t, long.err, "warning: the token gives full control", "join-token revoke")
	s.ok(t, "members", "join-token", "revoke", long.out)
	s.fails(t, 2, []string{"whole join token"}, "members", "join-token", "revoke", short.out[:50])

	wantTexts(t, s.run(t, "token", "delete", "leaver").err, "also ends 1 join token")
	left := read[[]v1.JoinToken](t, s.user, "members", "join-token", "list")
	if len(left) != 1 || left[0].CreatedBy != "leaver" || left[0].Token != "" || !strings.Contains(left[0].Obstacle, "creator") {
		t.Fatalf("join tokens: %+v", left)
	}
	s.ok(t, "members", "join-token", "revoke", left[0].ID)
	s.fails(t, 3, nil, "members", "join-token", "revoke", left[0].ID)

	successor := s.with("LOGGIA_TOKEN=" + s.ok(t, "token", "create", "successor"))
	for _, group := range []string{"members", "region"} {
		wantTexts(t, s.run(t, group, "remove", "a", "--dry-run").err, "will be refused", `"admin", which you are using`)
		wantTexts(t, successor.run(t, group, "remove", "a", "--dry-run").err, `the removal ends operator token "admin"`)
	}
}
