//go:build full

package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// Region c misses a revocation, and is then the only one that hosts can reach.
func TestSiteThatMissedARevocation(t *testing.T) {
	t.Parallel()
	s, dir := startServers(t, []string{"a", "b", "c"}, nil), t.TempDir()
	good, bad := image(t, filepath.Join(dir, "good"), 1, 1), image(t, filepath.Join(dir, "bad"), 1, 2)
	followed, pulled := filepath.Join(dir, "followed"), filepath.Join(dir, "pulled")
	s.ok(t, "publish", good, "g/i/1.0.0", "--regions", "a,c", "--wait", "all")
	s.ok(t, "publish", bad, "g/i/2.0.0", "--regions", "a,c", "--wait", "all")
	if v := read[v1.Version](t, s.user, "version", "revoke", "g/i/1.0.0", "--reason", "trial"); len(v.UnconfirmedRegions) > 0 {
		t.Errorf("%v did not confirm in a healthy cluster", v.UnconfirmedRegions)
	}
	s.ok(t, "version", "revoke", "g/i/1.0.0", "--undo")
	s.at("c").ok(t, "pull", "g/i/1.0.0", "-o", pulled)

	host := s.with("LOGGIA_ADDRESS=" + s.address("a") + "," + s.address("c"))
	follow := []string{"pull", "g/i/latest", "-o", followed, "--follow", "--interval", "1s"}
	follower := host.startClient(t, follow...)
	awaitContent(t, followed, bad)
	s.daemons["c"].stop(t)
	if r := s.run(t, "version", "revoke", "g/i/2.0.0", "--reason", "backdoor"); r.code != 0 || !strings.Contains(r.err, "warning: c did not confirm") {
		t.Errorf("exit %d: %s", r.code, r.err)
	}
	awaitContent(t, followed, good)
	host.ok(t, "pull", "g/i/latest", "-o", pulled)
	follower.stop(t)

	s.daemons["a"].kill(t)
	s.daemons["b"].kill(t)
	s.begin("c")
	s.at("c").awaitVersion(t, "g/i/latest", "2.0.0")
	follower = host.startClient(t, follow...)
	host.fails(t, 7, []string{"older than one that this client has seen"}, "pull", "g/i/latest", "-o", pulled)
	follower.awaitOutput(t, "older than one that this client has seen")
	same(t, followed, good)

	s.begin("a")
	s.begin("b")
	s.ready(t, "a")
	s.ok(t, "version", "revoke", "g/i/2.0.0", "--undo")
	awaitContent(t, followed, bad)
}
