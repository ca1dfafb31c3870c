//go:build full

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/testing/harness/seeded"
)

// TestRecovery kills three of five regions. One survivor is recovered on its own, and the other rejoins it without a
// restart. The lost nodes are rejected when they return.
func TestRecovery(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a", "b", "c", "d", "e"}, nil, "collection: {grace: 100ms}\n")
	dir, n := t.TempDir(), seeded.Seed(t)
	ca, err := os.ReadFile(s.vars["LOGGIA_CACERT"]) // it is in the directory of the first region, which will be lost
	if err != nil {
		t.Fatal(err)
	}
	s.vars["LOGGIA_CACERT"] = filepath.Join(dir, "ca.crt")
	if err := os.WriteFile(s.vars["LOGGIA_CACERT"], ca, 0o600); err != nil {
		t.Fatal(err)
	}
	s.user = s.with("LOGGIA_CACERT=" + s.vars["LOGGIA_CACERT"])
	one := image(t, filepath.Join(dir, "one"), 8, n)
	two := changed(t, one, filepath.Join(dir, "two"), n+1)
	s.ok(t, "publish", one, "g/i/1.0.0", "--regions", "a,d,e")
	s.ok(t, "wait", "g/i/1.0.0", "--for", "all")
	for _, r := range []string{"a", "b", "c"} {
		s.daemons[r].kill(t)
	}
	d, e := s.at("d"), s.at("e")
	d.fails(t, 7, nil, "gallery", "create", "nobody-leads")
	pulls := func(region, version, want string) {
		t.Helper()
		out := filepath.Join(dir, fmt.Sprintf("%s-%s", region, filepath.Base(version)))
		s.at(region).ok(t, "pull", version, "-o", out)
		same(t, out, want)
	}
	pulls("e", "g/i/1.0.0", one)

	recover := func(region string, more ...string) []string {
		return append([]string{"operator", "recover", "--data", filepath.Join(s.home(region), "node")}, more...)
	}
	t.Run("rejected requests", func(t *testing.T) {
		d.fails(t, 1, []string{"another process"}, recover("d", "--lost", "a,b,c", "--yes")...) // the node is still running
		s.daemons["d"].stop(t)
		d.fails(t, 5, []string{"3 of 5", "still form a quorum"}, recover("d", "--lost", "a,b", "--yes")...)
		d.fails(t, 5, []string{"5 of 5"}, recover("d", "--yes")...)
		d.fails(t, 2, []string{"lost", `"x"`}, recover("d", "--lost", "a,b,c,x", "--yes")...)
		d.fails(t, 2, []string{"lost", "this node is in it"}, recover("d", "--lost", "a,b,d", "--yes")...)
		d.fails(t, 2, []string{"--data"}, "operator", "recover", "--lost", "a,b,c")
		d.fails(t, 1, []string{"not initialized"}, "operator", "recover", "--data", dir, "--lost", "a,b,c")
	})
	if r := d.run(t, recover("d", "--lost", "a,b,c")...); r.code != 0 || strings.Count(r.out, "removed") != 3 || !strings.Contains(r.err, "recovery holds downloads") || !strings.Contains(r.err, "nothing was changed") {
		t.Errorf("exit %d\n%s%s", r.code, r.out, r.err)
	}
	d.ok(t, recover("d", "--lost", "a,b,c", "--yes")...)
	s.begin("d")
	s.ready(t, "d")
	d.ok(t, "gallery", "create", "after")
	wantTexts(t, d.run(t, "status").out, "downloads resume")
	d.ok(t, "operator", "downloads", "resume")
	eventually(t, "the other one to follow", func() error {
		if r := e.run(t, "gallery", "show", "after"); r.code != 0 {
			return errors.New(r.err)
		}
		return nil
	})
	d.ok(t, "publish", two, "g/i/2.0.0", "--regions", "d,e")
	d.ok(t, "wait", "g/i/2.0.0", "--for", "all")
	pulls("e", "g/i/2.0.0", two)

	t.Run("collection waits for an operator", func(t *testing.T) {
		d.fails(t, 5, []string{"gc on"}, "operator", "collect", "--region", "d")
		d.ok(t, "operator", "collect", "on")
		for _, r := range []string{"d", "e"} { // only one of them was restarted
			d.ok(t, "operator", "collect", "--region", r)
			check(t, d, 0, "--region", r)
		}
	})
	t.Run("a lost node comes back", func(t *testing.T) {
		s.begin("a")
		if code, log := s.daemons["a"].ended(t); code != 1 || !strings.Contains(log, "was removed from the cluster, as the node at") {
			t.Errorf("exit %d:\n%s", code, log)
		}
		if all := read[[]v1.Member](t, d, "members"); len(all) != 2 {
			t.Errorf("members: %+v", all)
		}
	})
	t.Run("a new node takes its store over", func(t *testing.T) {
		if err := os.RemoveAll(filepath.Join(s.home("a"), "node")); err != nil {
			t.Fatal(err)
		}
		token := d.ok(t, "members", "join-token", "--region", "a", "--seat", "voter")
		s.configure(t, "a", fmt.Sprintf("join: ['%s'], token: %s", strings.TrimPrefix(s.address("d"), "https://"), token), filepath.Join(s.home("a"), "store"), "")
		s.begin("a")
		s.ready(t, "a")
		pulls("a", "g/i/1.0.0", one)
		s.regions = []string{"a", "d", "e"}
		s.user = d
		s.awaitVoters(t)
	})
	t.Run("the lost nodes have a leader", func(t *testing.T) {
		s.daemons["e"].stop(t)
		eventually(t, "the plan's warning", func() error {
			if r := d.run(t, recover("e", "--lost", "a,d")...); r.code != 0 || !strings.Contains(r.err, "still has a leader") {
				return fmt.Errorf("exit %d: %s", r.code, r.err)
			}
			return nil
		})
		d.fails(t, 5, []string{"still has a leader", "--force"}, recover("e", "--lost", "a,d", "--yes")...)
		d.fails(t, 5, []string{"Stop all nodes", "keep running with the old secrets"}, recover("e", "--new-secrets", "--yes")...)
		d.ok(t, recover("e", "--lost", "a,d", "--yes", "--force")...)
	})
}

// TestRestore loses all nodes of a cluster, and only the stores and a backup are left.
func TestRestore(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a"}, nil)
	dir, n := t.TempDir(), seeded.Seed(t)
	one := image(t, filepath.Join(dir, "one"), 8, n)
	two := changed(t, one, filepath.Join(dir, "two"), n+1)
	s.ok(t, "publish", one, "g/i/1.0.0")
	s.ok(t, "feed", "create", "f", "--gallery", "g", "--anonymous")
	file := filepath.Join(dir, "backup")
	s.ok(t, "operator", "backup", file)
	if st, err := os.Stat(file); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v: the backup holds secrets", st.Mode(), err)
	}
	s.ok(t, "publish", two, "g/i/2.0.0") // not in the backup
	t.Run("permissions", func(t *testing.T) {
		p := read[v1.Principal](t, s.user, "acl", "principal", "create", "builder", "--secret=false")
		s.ok(t, "acl", "role", "assign", "Contributor", p.ID, "--scope", "/")
		builder := s.with("LOGGIA_TOKEN=" + read[v1.Token](t, s.user, "token", "create", "builder", "--principal", p.ID).Secret)
		builder.ok(t, "members") // it has nearly all permissions
		builder.fails(t, 4, nil, "operator", "backup", filepath.Join(dir, "stolen"))
		if _, err := os.Stat(filepath.Join(dir, "stolen")); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("a file is there: %v", err)
		}
	})
	restore := func(from, conf string) []string { return []string{"operator", "restore", from, "--config", conf} }
	s.fails(t, 5, []string{"already exists", "empty data directory"}, restore(file, s.conf["a"])...)

	ca := s.lose(t, "a")
	t.Run("rejected requests", func(t *testing.T) {
		whole, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		bad := filepath.Join(dir, "bad")
		for _, b := range [][]byte{nil, whole[:100], whole[:len(whole)-1], append([]byte("x"), whole...)} {
			if err := os.WriteFile(bad, b, 0o600); err != nil {
				t.Fatal(err)
			}
			s.fails(t, 1, []string{"damaged"}, restore(bad, s.conf["a"])...)
		}
		s.fails(t, 2, []string{"region", `"z"`}, append(restore(file, s.conf["a"]), "--region", "z")...)
	})
	s.says(t, strings.Join(restore(file, s.conf["a"]), " "), 0, "loggia operator downloads resume")
	s.begin("a")
	s.ready(t, "a")
	t.Run("downloads are held", func(t *testing.T) {
		const version = "/v1/galleries/g/images/i/versions/"
		for _, path := range []string{version + "latest", version + "1.0.0/disks/os/tree", version + "1.0.0/disks/os/content/i.raw",
			"/feeds/files/f/i/i-1.0.0.qcow2", "/v2/f/i/manifests/latest"} {
			if status, text := s.raw(t, s.user, "GET", path, ""); status != 503 || !strings.Contains(text, "downloads are held") {
				t.Errorf("%s: %d %.200s", path, status, text)
			}
		}
		if status, text := s.raw(t, s.user, "GET", "/pullz", ""); status != 200 {
			t.Errorf("a load balancer drops the node: %d %s", status, text)
		}
		s.ok(t, "version", "revoke", "g/i/1.0.0", "--reason", "again")
		s.ok(t, "version", "revoke", "g/i/1.0.0", "--undo")
		s.ok(t, "publish", two, "g/i/0.1.0")
		s.ok(t, "publish", one, "g/i/0.2.0", "--base", "g/i/1.0.0")
		s.ok(t, "channel", "set", "g/i/stable", "0.2.0")
		s.ok(t, "channel", "set", "g/i/stable", "0.1.0")
		s.ok(t, "channel", "rollback", "g/i/stable")
		s.ok(t, "channel", "delete", "g/i/stable")
		s.ok(t, "version", "delete", "g/i/0.2.0")
		s.ok(t, "url", "list", "g/i/1.0.0")
		s.awaitText(t, "operator downloads resume", "status")
		if status, text := s.raw(t, s.user, "GET", "/v1/status?problems=none", ""); status != 200 || strings.Contains(text, "downloads resume") {
			t.Errorf("status without problems: %d %.200s", status, text)
		}
	})
	s.ok(t, "operator", "downloads", "resume")
	if now, err := os.ReadFile(s.vars["LOGGIA_CACERT"]); err != nil || string(now) != ca {
		t.Errorf("clients know another CA: %v", err)
	}
	out := filepath.Join(dir, "out")
	s.ok(t, "pull", "g/i/1.0.0", "-o", out)
	same(t, out, one)
	s.fails(t, 3, nil, "version", "show", "g/i/2.0.0")
	s.ok(t, "publish", two, "g/i/2.0.0")
	check(t, s.user, 0, "--region", "a", "--quick")
}

// lose kills a region's node and removes its data directory. It returns the CA that clients trust.
func (s *servers) lose(t *testing.T, region string) string {
	t.Helper()
	ca, err := os.ReadFile(s.vars["LOGGIA_CACERT"])
	if err != nil {
		t.Fatal(err)
	}
	s.daemons[region].kill(t)
	if err := os.RemoveAll(filepath.Join(s.home(region), "node")); err != nil {
		t.Fatal(err)
	}
	return string(ca)
}

// The packs that the backup refers to have since been compacted and deleted. The test restores that backup twice.
func TestRestoreAfterCompaction(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a"}, nil, "collection: {grace: 50ms}\nchecks: {period: 0s}\n")
	dir, n := t.TempDir(), seeded.Seed(t)
	one := image(t, filepath.Join(dir, "one"), 8, n)
	two := changed(t, one, filepath.Join(dir, "two"), n+1)
	s.ok(t, "publish", one, "g/i/1.0.0")
	s.ok(t, "publish", two, "g/i/2.0.0", "--base", "g/i/1.0.0")
	file := filepath.Join(dir, "backup")
	s.ok(t, "operator", "backup", file)
	before, _ := objects(t, filepath.Join(s.home("a"), "store"))
	s.ok(t, "version", "delete", "g/i/1.0.0")
	s.ok(t, "operator", "collect", "--region", "a", "--purge")
	after, _ := objects(t, filepath.Join(s.home("a"), "store"))
	gone := 0
	for path := range before {
		if _, ok := after[path]; !ok && strings.Contains(path, "/p/") {
			gone++
		}
	}
	if gone == 0 {
		t.Fatal("no pack was deleted: this shows nothing")
	}

	for range 2 { // the second restore also finds what was written after the first
		s.lose(t, "a")
		s.ok(t, "operator", "restore", file, "--config", s.conf["a"], "--hold-downloads=false")
		s.begin("a")
		s.ready(t, "a")
		out := filepath.Join(t.TempDir(), "out")
		eventually(t, "the store to be scrubbed", func() error {
			if r := s.run(t, "pull", "g/i/2.0.0", "-o", out); r.code != 0 {
				return errors.New(r.err)
			}
			return nil
		})
		same(t, out, two)
		check(t, s.user, 9, "--region", "a") // the backup lists the first version, but its unique data is gone
		s.ok(t, "version", "delete", "g/i/1.0.0")
		check(t, s.user, 0, "--region", "a")
		s.ok(t, "operator", "collect", "on")
		s.ok(t, "operator", "collect", "--region", "a", "--purge")
	}
}
