//go:build full

package e2e

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
)

// TestJoining covers nodes that must not be able to join or start.
func TestJoining(t *testing.T) {
	s := startServers(t, []string{"a"}, nil)
	target := strings.TrimPrefix(s.address("a"), "https://")
	token := func(more ...string) string {
		return s.ok(t, append([]string{"members", "join-token", "--region", "b"}, more...)...)
	}
	serial := 0
	server := func(region string, args ...string) *daemon {
		serial++
		home := filepath.Join(s.dir, fmt.Sprint("extra", serial))
		return start(t, filepath.Join(home, "log"), append([]string{"server", "--data", filepath.Join(home, "node"), "--region", region, "--listen", port(t),
			"--gossip-listen", port(t), "--rtt", "10ms", "--store-path", filepath.Join(home, "store")}, args...)...)
	}
	refused := func(d *daemon, says string) {
		t.Helper()
		code, log := d.ended(t)
		if code == 0 || !strings.Contains(strings.ToLower(log), says) {
			t.Errorf("exit %d, want a failure that says %q:\n%s", code, says, log)
		}
	}
	used := token()

	t.Run("join tokens", func(t *testing.T) {
		d := server("b", "--join", target, "--token", used)
		eventually(t, "the second node", func() error {
			if n := len(read[[]v1.Member](t, s.user, "members")); n != 2 {
				return fmt.Errorf("%d members", n)
			}
			return nil
		})
		d.stop(t)
		refused(server("b", "--join", target, "--token", used), "used")
		refused(server("c", "--join", target, "--token", token()), "region")
		good := token()
		refused(server("b", "--join", target, "--token", good[:len(good)-3]), "copy the whole token")
		refused(server("b", "--join", target, "--token", good[:60]+flip(good[60])+good[61:]), "checksum mismatch")
		refused(server("b", "--join", target, "--token", "nonsense"), "does not begin")
		short := token("--ttl", "1ns")
		refused(server("b", "--join", target, "--token", short), "expired")
		refused(server("b"), "cluster.bootstrap, or cluster.join")
	})

	t.Run("a join that a stranger repeats", func(t *testing.T) {
		stranger := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
		for _, m := range read[[]v1.Member](t, s.user, "members") { // anyone who can reach a node can read its id from its certificate
			body := fmt.Sprintf(`{"token":"00000000-0000-4000-8000-000000000001","secret":"AAAA","knows":1000000,"node":{"ID":%q,"Region":"b","Address":"127.0.0.1:1"}}`, m.ID)
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "https://"+target+"/v1/join", strings.NewReader(body))
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set(v1.RequestIDHeader, "join-"+m.ID)
			resp, err := stranger.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			text, _ := io.ReadAll(resp.Body)
			resp.Body.Close()
			if resp.StatusCode != http.StatusUnauthorized {
				t.Errorf("%s: %s", resp.Status, text)
			}
		}
	})

	t.Run("a token of another cluster", func(t *testing.T) {
		other := startServers(t, []string{"b"}, nil)
		foreign := other.ok(t, "members", "join-token", "--region", "b")
		refused(server("b", "--join", target, "--token", foreign), "does not belong to the join token's cluster")
	})

	t.Run("members", func(t *testing.T) {
		if n := len(read[[]v1.Member](t, s.user, "members")); n != 2 {
			t.Errorf("%d members after refused joins, want 2", n)
		}
	})

	t.Run("another region in the same directory", func(t *testing.T) {
		s.daemons["a"].stop(t)
		b, err := os.ReadFile(s.conf["a"])
		if err != nil {
			t.Fatal(err)
		}
		moved := filepath.Join(s.dir, "moved.yaml")
		if err := os.WriteFile(moved, []byte(strings.Replace(string(b), "region: a", "region: z", 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		refused(start(t, filepath.Join(s.dir, "moved", "log"), "server", "--config", moved), "use an empty directory to change regions")
	})
}

// After the leader is removed, the others elect a new one and keep working. The last voter cannot be removed.
func TestRemovingTheLeader(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a", "b", "c"}, nil)
	eventually(t, "three voters", func() error {
		voters := 0
		for _, p := range read[[]v1.RaftPeer](t, s.user, "operator", "raft", "list-peers") {
			if p.Voter {
				voters++
			}
		}
		if voters != 3 {
			return fmt.Errorf("%d voters", voters)
		}
		return nil
	})
	var old v1.Member
	for _, m := range read[[]v1.Member](t, s.user, "members") {
		if m.Leader {
			old = m
		}
	}
	other := s.at(map[bool]string{true: "b", false: "a"}[old.Region == "a"])
	other = other.with("LOGGIA_TOKEN=" + other.ok(t, "token", "create", "successor"))
	other.ok(t, "members", "remove", old.ID)
	eventually(t, "another leader, without the old one", func() error {
		peers := read[[]v1.RaftPeer](t, other, "operator", "raft", "list-peers")
		if len(peers) != 2 || peers[0].ID == old.ID || peers[1].ID == old.ID || !peers[0].Leader && !peers[1].Leader {
			return fmt.Errorf("%+v", peers)
		}
		return nil
	})
	other.ok(t, "gallery", "create", "after")
	if g := read[v1.Gallery](t, other, "gallery", "show", "after"); g.Name != "after" {
		t.Errorf("%+v", g)
	}
}

// flip changes one character of a base64url string.
func flip(b byte) string {
	if b == 'A' {
		return "B"
	}
	return "A"
}

// TestConfiguration starts servers with invalid configurations. Each must exit with 2 and name every error.
func TestConfiguration(t *testing.T) {
	u := user{environment(t.TempDir())}
	write := func(text string) string {
		path := filepath.Join(t.TempDir(), "loggia.yaml")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for _, bad := range []struct {
		text string
		says []string
	}{
		{"region: 'Not A Region'\nlisten: nowhere\ncluster: {rtt: 9s, bootstrap: true, join: ['x:1']}\nmemory: {buffers: 1MiB}\nlog: {level: loud, format: xml}\nstores:\n- {name: X, kind: tape, class: gold}\n- {name: s, kind: filesystem, path: rel}\n- {name: s, kind: s3}\n",
			[]string{"data:", "region:", "listen:", "cluster.rtt:", "bootstrap and join", "memory.buffers:", "log.level:", "log.format:",
				"stores[0].name:", "stores[0].kind:", "stores[0].class:", "stores[1].path:", "stores[2].name:", "stores[2].s3.endpoint:", "stores[2].s3.bucket:"}},
		{"data: /x\nregoin: a\n", []string{"regoin"}},
		{"data: [1,2]\n", []string{"line 1"}},
		{"data: /x\n---\ndata: /y\n", []string{"more than one document"}},
		{"data: \x00\n", []string{"loggia.yaml"}},
		{"memory: {limit: lots}\n", []string{"lots"}},
		{"cluster: {rtt: soon}\n", []string{"soon"}},
	} {
		u.fails(t, 2, bad.says, "server", "--config", write(bad.text))
	}
	u.fails(t, 2, []string{"no such file"}, "server", "--config", "/nonexistent/loggia.yaml")
	u.fails(t, 2, []string{"--rtt"}, "server", "--data", "/x", "--region", "a", "--rtt", "soon")
	u.with("LOGGIA_SERVER_BOOTSTRAP=perhaps").fails(t, 2, []string{"LOGGIA_SERVER_BOOTSTRAP"}, "server", "--data", "/x", "--region", "a")
	u.fails(t, 2, []string{"unknown flag"}, "server", "--nonsense")
}
