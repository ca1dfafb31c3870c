package e2e

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/testing/harness/disks"
)

func TestUpdatesCostWhatHasChanged(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a", "b"}, nil, "deltas: {mode: always}\n")
	write := func(parts ...[]byte) string {
		path := filepath.Join(t.TempDir(), "disk.raw")
		if err := os.WriteFile(path, slices.Concat(parts...), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	base, _ := rebuiltImages(t)
	data := []byte(loadText(t, base))
	patched := slices.Clone(data[:mib/2])
	disks.Rebuild(patched)
	derived := write(data, patched)
	sent := func(t *testing.T, version string, region int) int64 {
		return read[v1.VersionStatus](t, s.user, "status", version).Regions[region].Replicas[0].Sent
	}
	estimate := func(t *testing.T, u user, version string) v1.RegionEstimate {
		return read[v1.Estimate](t, u, "publish", derived, version, "--dry-run").Regions[0]
	}
	s.ok(t, "publish", base, "os/base/1.0.0", "--regions", "a,b")

	t.Run("an image derives from another definition", func(t *testing.T) {
		e := estimate(t, s.user, "g/web/1.0.0")
		s.ok(t, "publish", derived, "g/web/1.0.0", "--regions", "a,b")
		// The replication reuses chunks, but makes no deltas against another definition.
		if up, on := sent(t, "g/web/1.0.0", 0), sent(t, "g/web/1.0.0", 1); min(up, on) < mib/2 || max(up, on, e.Bytes) > mib {
			t.Errorf("estimated %+v, uploaded %d, replicated %d", e, up, on)
		}
	})
	t.Run("the manifest is on the wire", func(t *testing.T) {
		var got struct{ Fetched, Wire int64 }
		out := s.ok(t, "pull", "os/base/1.0.0", "--seed", base, "-o", filepath.Join(t.TempDir(), "out"), "--json")
		if err := json.Unmarshal([]byte(out), &got); err != nil || got.Fetched != 0 || got.Wire < 1000 {
			t.Errorf("%s: %v", out, err)
		}
	})
	t.Run("what the caller may not read is no base", func(t *testing.T) {
		s.ok(t, "publish", write([]byte("disk"), make([]byte, mib-4)), "own/i/1.0.0")
		principal, writer := s.join(t, "writer")
		s.ok(t, "acl", "role", "assign", "Contributor", principal.ID, "--scope", read[v1.Gallery](t, s.user, "gallery", "show", "own").ID)
		sharesNothing := func(u user, version string, bases ...string) {
			e := estimate(t, u, version)
			u.ok(t, "publish", derived, version)
			if up := sent(t, version, 0); min(up, e.Bytes) < 2*mib || !slices.Equal(e.Bases, bases) {
				t.Errorf("%s: estimated %+v, uploaded %d", version, e, up)
			}
		}
		sharesNothing(writer, "own/i/1.0.1", "own/i/1.0.0")
		for _, version := range []string{"os/base/1.0.0", "g/web/1.0.0", "own/i/1.0.1"} {
			s.ok(t, "version", "revoke", version, "--reason", "holds a secret")
		}
		sharesNothing(s.user, "other/i/1.0.0")
		writer.ok(t, "publish", derived, "own/i/1.0.2")
		if up := sent(t, "own/i/1.0.2", 0); up > mib/5 {
			t.Errorf("the fix of a revoked version uploaded %d bytes", up)
		}
	})
	t.Run("a package has a seed", func(t *testing.T) {
		gzipMagic := []byte{0x1f, 0x8b, 8} // a package is not unpacked
		older, newer := write(gzipMagic, data), write(gzipMagic, data, patched)
		s.ok(t, "app", "publish", older, "g/app/1.0.0", "--install", "i", "--remove", "r")
		s.ok(t, "app", "publish", newer, "g/app/1.0.1", "--install", "i", "--remove", "r")
		r := s.run(t, "app", "pull", "g/app/1.0.1", "-o", older, "--seed", older, "--deltas", "always")
		if r.code != 0 || !strings.Contains(r.err, "KiB on the wire") || !strings.Contains(r.err, "as deltas") {
			t.Errorf("exit %d: %s", r.code, r.err)
		}
		same(t, older, newer)
		s.fails(t, 2, []string{"--seed"}, "app", "pull", "g/app/1.0.1", "-o", older, "--deltas", "always")
	})
}
