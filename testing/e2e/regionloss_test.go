//go:build full

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/testing/harness/seeded"
)

// The test kills a version's home region with SIGKILL and checks that the others keep working.
func TestRegionLoss(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a", "b", "c"}, nil)
	dir := t.TempDir()
	n := seeded.Seed(t)
	one := image(t, filepath.Join(dir, "one"), 16, n)
	two := changed(t, one, filepath.Join(dir, "two"), n+1)
	s.ok(t, "publish", one, "g/i/1.0.0", "--regions", "a,b")
	if list := read[[]v1.Member](t, s.at("c"), "members"); len(list) != 3 {
		t.Errorf("members: %+v", list)
	}

	s.daemons["a"].kill(t)
	t.Run("a write from a surviving region", func(t *testing.T) {
		// cluster/consensus measures the failover time, in virtual time.
		s.at("b").ok(t, "gallery", "create", "after")
		s.at("c").ok(t, "gallery", "show", "after")
		if s.leader(t, "b") == "a" {
			t.Error("the killed region still leads")
		}
	})
	t.Run("target regions change", func(t *testing.T) {
		s.at("c").ok(t, "version", "update", "g/i/1.0.0", "--regions", "a,b,c")
		s.at("c").ok(t, "wait", "g/i/1.0.0", "--for", "all", "--timeout", "60s")
		out := filepath.Join(dir, "out")
		s.at("c").ok(t, "pull", "g/i/1.0.0", "-o", out)
		same(t, out, one)
	})
	t.Run("a publish elsewhere", func(t *testing.T) {
		r := s.at("b").run(t, "publish", two, "g/i/2.0.0", "--regions", "a,b,c", "--wait", "2")
		r.failed(0, "durable in b")
		st := states(read[v1.VersionStatus](t, s.at("b"), "status", "g/i/2.0.0"))
		if st["b"] != "Completed" || st["c"] != "Completed" || st["a"] == "Completed" {
			t.Errorf("states are %v", st)
		}
		s.at("b").fails(t, 6, []string{"timed out after"}, "wait", "g/i/2.0.0", "--timeout", "1s")
	})
	t.Run("an inherited region is not awaited", func(t *testing.T) {
		s.at("b").ok(t, "publish", one, "g/heir/1.0.0", "--regions", "a,b", "--wait", "none")
		s.at("b").says(t, "publish "+two+" g/heir/1.1.0", 0, "not waiting for the inherited region a, which is offline")
	})
	t.Run("another address is used", func(t *testing.T) {
		s.with("LOGGIA_ADDRESS="+s.address("a")+","+s.address("c")).ok(t, "version", "show", "g/i/2.0.0")
	})
	t.Run("the killed region catches up", func(t *testing.T) {
		s.begin("a")
		s.ready(t, "a")
		s.at("b").ok(t, "wait", "g/i/2.0.0", "--timeout", "60s")
		out := filepath.Join(dir, "caught")
		s.at("a").ok(t, "pull", "g/i/latest", "-o", out)
		same(t, out, two)
		s.at("a").ok(t, "gallery", "show", "after")
	})
	t.Run("a planned stop hands over", func(t *testing.T) { planned(t, s) })
	t.Run("no leader", func(t *testing.T) { leaderless(t, s, dir, one, two) })
}

// planned stops the leader's region with SIGTERM. The next write must succeed without a retry by the client.
// TestPlannedStopTransfersLeadership in cluster/consensus limits its delay, in virtual time.
func planned(t *testing.T, s *servers) {
	first := s.leader(t, "b")
	other := map[string]string{"a": "b", "b": "c", "c": "a"}[first]
	s.daemons[first].stop(t)
	s.at(other).ok(t, "gallery", "create", "handed")
	if next := s.leader(t, other); next == first {
		t.Errorf("the stopped region %s still leads", next)
	}
	s.begin(first)
	s.ready(t, first)
	s.at(first).ok(t, "gallery", "show", "handed")
}

// leaderless stops two of three regions. Reads and pulls must work in the third, and writes must exit with 7.
func leaderless(t *testing.T, s *servers, dir, one, two string) {
	s.at("c").ok(t, "gallery", "create", "strict", "--max-stale", "10s")
	s.at("c").ok(t, "publish", one, "strict/i/1.0.0", "--wait", "local")
	s.at("c").ok(t, "channel", "set", "g/i/stable", "1.0.0")
	s.daemons["a"].kill(t)
	s.daemons["b"].kill(t)
	eventually(t, "region c to notice that there is no leader", func() error {
		if st := read[v1.Status](t, s.at("c"), "status"); st.Leader != "" {
			return os.ErrExist
		}
		return nil
	})
	out := filepath.Join(dir, "alone")
	s.at("c").ok(t, "pull", "g/i/2.0.0", "-o", out)
	same(t, out, two)
	s.at("c").ok(t, "pull", "g/i/stable", "-o", out+".stable")
	same(t, out+".stable", one)
	r := s.at("c").run(t, "publish", one, "g/i/3.0.0")
	r.failed(7, "leader", "nothing was sent")
	s.at("c").fails(t, 7, []string{"leader"}, "gallery", "create", "alone")
	if a := s.sendRequest(t, "GET", s.address("c")+"/v1/galleries?consistency=strong", s.vars["LOGGIA_TOKEN"], nil); a.status != 503 {
		t.Errorf("a strong read without a leader: %d %s", a.status, a.body)
	}
	if a := s.sendRequest(t, "GET", s.address("c")+"/readyz", "", nil); a.status != 503 || !strings.Contains(a.body, "leader") {
		t.Errorf("ready without a leader: %d %s", a.status, a.body)
	}
	eventually(t, "a gallery to be read no longer than it allows", func() error {
		if r := s.at("c").run(t, "version", "show", "strict/i/1.0.0"); r.code == 0 {
			return os.ErrExist
		}
		return nil
	})
	for _, args := range [][]string{{"gallery", "show", "strict"}, {"status", "strict/i/1.0.0"}, {"pull", "strict/i/1.0.0", "-o", filepath.Join(dir, "strict")}} {
		s.at("c").fails(t, 7, []string{"staleness limit of 10s"}, args...)
	}
	s.at("c").ok(t, "version", "show", "g/i/2.0.0")
	s.begin("a")
	s.begin("b")
	s.ready(t, "a")
	s.ready(t, "b")
	s.at("c").ok(t, "gallery", "create", "together")
	s.at("c").ok(t, "gallery", "show", "strict")
}
