package e2e

import (
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/testing/harness/disks"
	"loggia/testing/harness/seeded"
)

// rebuiltImages returns a disk that does not compress, and its rebuild.
func rebuiltImages(t *testing.T) (before, after string) {
	t.Helper()
	before = filepath.Join(t.TempDir(), "before.raw")
	if err := disks.Random(before, 2*mib, seeded.Seed(t)); err != nil {
		t.Fatal(err)
	}
	return before, rebuild(t, before, before+".2")
}

func rebuild(t *testing.T, from, to string) string {
	t.Helper()
	if err := disks.RebuildFile(duplicate(t, from, to)); err != nil {
		t.Fatal(err)
	}
	return to
}

// pullsDeltas pulls a version with a seed, compares it with a file, and requires that deltas came or did not.
func pullsDeltas(t *testing.T, u user, want bool, version, seed, file string, flags ...string) {
	t.Helper()
	out := filepath.Join(t.TempDir(), "out")
	r := u.run(t, append([]string{"pull", version, "-o", out, "--seed", seed, "--deltas", "always"}, flags...)...)
	if r.code != 0 || strings.Contains(r.err, "as deltas") != want {
		t.Fatalf("%s: want deltas: %t; exit %d\n%s", r.name(), want, r.code, r.err)
	}
	same(t, out, file)
}

func TestDeltasOnTheWire(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a", "b"}, nil, "deltas: {mode: always}\n")
	one, two := rebuiltImages(t)
	s.ok(t, "publish", one, "g/i/1.0.0", "--regions", "a,b")
	s.ok(t, "publish", two, "g/i/2.0.0", "--regions", "a")

	t.Run("estimates are upper bounds, and reports are real", func(t *testing.T) {
		s.ok(t, "limit", "set", "100Mbit/s", "--to", "b")
		if out := s.ok(t, "version", "update", "g/i/2.0.0", "--regions", "a,b", "--dry-run"); strings.Count(out, "at most") != 2 {
			t.Errorf("want bounds of the bytes and the time:\n%s", out)
		}
		s.ok(t, "version", "update", "g/i/2.0.0", "--regions", "a,b")
		s.ok(t, "wait", "g/i/2.0.0")
		sent := func(version string) int64 {
			return read[v1.VersionStatus](t, s.user, "status", version).Regions[1].Replicas[0].Sent
		}
		first, second := sent("g/i/1.0.0"), sent("g/i/2.0.0")
		cost := read[v1.Cost](t, s.user, "cost").Rows[0].SentBytes
		if second == 0 || second > first/20 || cost != first+second {
			t.Errorf("status reports %d and %d bytes, cost %d", first, second, cost)
		}
		s.ok(t, "verify", "--region", "b")
	})
	t.Run("pulls", func(t *testing.T) {
		pullsDeltas(t, s.at("b"), true, "g/i/2.0.0", one, two)
		pullsDeltas(t, s.user, true, "g/i/1.0.0", two, one)
		pullsDeltas(t, s.user, false, "g/i/2.0.0", one, two, "--deltas", "never")
		out := filepath.Join(t.TempDir(), "out")
		s.fails(t, 2, []string{"auto, always or never"}, "pull", "g/i/2.0.0", "-o", out, "--deltas", "yes")
		s.fails(t, 2, []string{"--seed"}, "pull", "g/i/2.0.0", "-o", out, "--deltas", "always")
	})
	t.Run("the client must be able to read the base", func(t *testing.T) {
		principal, reader := s.join(t, "reader")
		grant := func(version string) {
			s.ok(t, "acl", "role", "assign", "Reader", principal.ID, "--scope", read[v1.Version](t, s.user, "version", "show", version).ID)
		}
		grant("g/i/2.0.0")
		pullsDeltas(t, reader, false, "g/i/2.0.0", one, two)
		grant("g/i/1.0.0")
		pullsDeltas(t, reader, true, "g/i/2.0.0", one, two)
		s.ok(t, "version", "revoke", "g/i/1.0.0", "--reason", "holds a secret")
		pullsDeltas(t, s.user, false, "g/i/2.0.0", one, two)
		s.ok(t, "version", "revoke", "g/i/1.0.0", "--undo")
	})
	t.Run("follow", func(t *testing.T) {
		out := filepath.Join(t.TempDir(), "disk.qcow2")
		follower := s.startClient(t, "pull", "g/i/latest", "-o", out, "--format", "qcow2", "--follow", "--interval", "1s", "--deltas", "always")
		follower.awaitOutput(t, "is now version 2.0.0")
		s.ok(t, "publish", rebuild(t, two, two+".3"), "g/i/3.0.0", "--regions", "a")
		follower.awaitOutput(t, "is now version 3.0.0")
		follower.awaitOutput(t, "as deltas")
		s.ok(t, "verify", out, "g/i/3.0.0")
	})
	t.Run("a base of another domain is not used", func(t *testing.T) {
		s.ok(t, "encryption-set", "create", "other")
		s.ok(t, "publish", two, "g/i/4.0.0", "--regions", "a,b", "--encryption-set", "other")
		if r := read[v1.VersionStatus](t, s.user, "status", "g/i/4.0.0").Regions[1].Replicas[0]; r.Sent < 2*mib*9/10 {
			t.Errorf("sent only %d bytes", r.Sent)
		}
		pullsDeltas(t, s.user, false, "g/i/4.0.0", one, two)
	})
}
