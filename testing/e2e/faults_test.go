//go:build full

package e2e

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"loggia/api/v1"
	"loggia/testing/harness/seeded"
)

// TestFaultyStores fills, removes and corrupts stores, and loses a region. Each fault must give a specific error in
// bounded time, the other regions must keep working, and no client may get wrong data. It needs root to mount file
// systems.
func TestFaultyStores(t *testing.T) {
	t.Parallel()
	small := t.TempDir()
	tmpfs(t, small, "64m")
	s := startServers(t, []string{"a", "b", "c"}, map[string]string{"b": filepath.Join(small, "store")})
	dir := t.TempDir()
	n := seeded.Seed(t)
	big, tiny := image(t, filepath.Join(dir, "big"), 40, n), image(t, filepath.Join(dir, "tiny"), 4, n+1)

	t.Run("a store that fills up", func(t *testing.T) { full(t, s, small, big, tiny) })
	t.Run("a disk that fills in the middle of a pull", func(t *testing.T) { filled(t, s, big) })
	t.Run("a store that goes away", func(t *testing.T) { away(t, s, dir, tiny) })
	t.Run("a store that damages bytes", func(t *testing.T) { damaged(t, s, dir, big) })
	t.Run("a region that is lost", func(t *testing.T) { lost(t, s, dir, big, tiny) })
}

// tmpfs mounts a file system of that size until the test's end.
func tmpfs(t *testing.T, dir, size string) {
	t.Helper()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size); err != nil {
		t.Fatalf("mount a tmpfs (root is needed): %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
}

// replicaReason waits until a region's replica of a version has failed for a reason.
func replicaReason(t *testing.T, s *servers, seenFrom, version, region, want string) {
	t.Helper()
	eventually(t, region+" to fail with "+want, func() error {
		var all []string
		for _, r := range read[v1.VersionStatus](t, s.at(seenFrom), "status", version).Regions {
			for _, p := range r.Replicas {
				if r.Region == region && p.State == "Failed" && p.Reason == want && p.LastError != "" && !p.NextRetry.IsZero() {
					return nil
				}
				all = append(all, fmt.Sprintf("%s: %s %s %q", r.Region, p.State, p.Reason, p.LastError))
			}
		}
		return errors.New(strings.Join(all, "; "))
	})
}

// fill writes a file until at most the given number of bytes is free in a file system.
func fill(t *testing.T, dir string, left int64) string {
	t.Helper()
	var st syscall.Statfs_t
	if err := syscall.Statfs(dir, &st); err != nil {
		t.Fatal(err)
	}
	f, err := os.CreateTemp(dir, "filler")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	// A store that has not noticed the last filler file may keep writing, so less space may be left.
	if n := int64(st.Bavail)*st.Bsize - left; n > 0 {
		if err := syscall.Fallocate(int(f.Fd()), 0, 0, n); err != nil {
			t.Fatal(err)
		}
	}
	return f.Name()
}

// filled pulls an image onto a full disk. The same command must succeed once there is space.
func filled(t *testing.T, s *servers, big string) {
	dir := t.TempDir()
	tmpfs(t, dir, "12m")
	out := filepath.Join(dir, "out.raw")
	s.fails(t, 1, []string{"no space left"}, "pull", "g/big/1.0.0", "-o", out)
	if _, err := os.Stat(out); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an incomplete disk exists under the output's name: %v", err)
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", syscall.MS_REMOUNT, "size=128m"); err != nil {
		t.Fatal(err)
	}
	s.ok(t, "pull", "g/big/1.0.0", "-o", out)
	same(t, out, big)
}

// full fills the file system of region b's store, and then frees space.
func full(t *testing.T, s *servers, mount, big, tiny string) {
	filler := fill(t, mount, 14*mib)
	s.ok(t, "publish", big, "g/big/1.0.0", "--regions", "a,b,c", "--wait", "2")
	s.fails(t, 6, []string{"some regions failed", "b"}, "wait", "g/big/1.0.0", "--timeout", "60s")
	replicaReason(t, s, "a", "g/big/1.0.0", "b", "StoreFull")
	rest := fill(t, mount, mib/2)
	if st := storeState(t, s, "a", "b", "full"); st.Reason == "" {
		t.Error("the full store gives no reason")
	}
	// A publish to that region fails with the store's state. Other regions are unaffected.
	s.at("b").fails(t, 8, []string{"full"}, "publish", tiny, "g/full/1.0.0")
	s.ok(t, "publish", tiny, "g/tiny/1.0.0", "--regions", "a,c")
	if err := errors.Join(os.Remove(filler), os.Remove(rest)); err != nil {
		t.Fatal(err)
	}
	s.ok(t, "wait", "g/big/1.0.0", "--through-failures", "--timeout", "90s")
	storeState(t, s, "c", "b", "ok")
	out := filepath.Join(t.TempDir(), "out")
	s.at("b").ok(t, "pull", "g/big/1.0.0", "-o", out)
	same(t, out, big)
}

// away removes the directory of region c's store and puts it back.
func away(t *testing.T, s *servers, dir, tiny string) {
	store := filepath.Join(s.home("c"), "store")
	if err := os.Rename(store, store+".away"); err != nil {
		t.Fatal(err)
	}
	out := filepath.Join(dir, "away")
	pulling := start(t, filepath.Join(dir, "pull", "log"), "pull", "g/tiny/1.0.0", "-o", out, "--address", s.address("c"),
		"--token", s.vars["LOGGIA_TOKEN"], "--cacert", s.vars["LOGGIA_CACERT"])
	if st := storeState(t, s, "a", "c", "unavailable"); st.Reason == "" {
		t.Error("the store that is away gives no reason")
	}
	s.ok(t, "publish", tiny, "g/away/1.0.0", "--regions", "a,b")
	if _, err := os.Stat(store); err == nil {
		t.Error("the node made a new store where its own was taken away")
		if err := os.RemoveAll(store); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Rename(store+".away", store); err != nil {
		t.Fatal(err)
	}
	storeState(t, s, "a", "c", "ok")
	// The pull had nothing to read, or continued from open files. Either way it must finish with the right data.
	if code, log := pulling.ended(t); code != 0 {
		t.Errorf("pull while the store was away: exit %d\n%s", code, log)
	}
	same(t, out, tiny)
}

// damaged flips a byte in every 4 KiB of region c's data packs.
func damaged(t *testing.T, s *servers, dir, big string) {
	files := 0
	err := filepath.WalkDir(filepath.Join(s.home("c"), "store"), func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		b, err := os.ReadFile(path)
		if err != nil || len(b) < mib {
			return err
		}
		files++
		for at := 1000; at < len(b); at += 4096 {
			b[at] ^= 0x40
		}
		return os.WriteFile(path, b, 0o600)
	})
	if err != nil || files == 0 {
		t.Fatalf("%d packs damaged: %v", files, err)
	}
	out := filepath.Join(dir, "damaged")
	s.at("c").ok(t, "pull", "g/big/1.0.0", "-o", out) // the node reads the damaged chunks from another region
	same(t, out, big)
	s.at("c").ok(t, "wait", "g/big/1.0.0", "--through-failures", "--timeout", "60s")
	// A new target region must replicate the version from an intact source.
	s.ok(t, "publish", big, "g/spread/1.0.0", "--regions", "a,b")
	s.at("b").ok(t, "pull", "g/spread/1.0.0", "-o", out+".spread")
	same(t, out+".spread", big)
}

// lost loses the only region that has a version.
func lost(t *testing.T, s *servers, dir, big, tiny string) {
	s.ok(t, "publish", changed(t, tiny, filepath.Join(dir, "only"), 99), "g/only/1.0.0", "--regions", "a")
	s.daemons["a"].kill(t)
	s.at("b").ok(t, "version", "update", "g/only/1.0.0", "--regions", "a,b")
	replicaReason(t, s, "c", "g/only/1.0.0", "b", "Unreachable")
	s.at("b").fails(t, 5, nil, "region", "remove", "a")
	s.at("b").fails(t, 5, []string{"which you are using"}, "region", "remove", "a", "--lost")
	s.user = s.with("LOGGIA_TOKEN=" + s.at("b").ok(t, "token", "create", "successor"))
	r := s.at("b").run(t, "region", "remove", "a", "--lost")
	if r.code != 0 || !strings.Contains(r.out, "g/only/1.0.0") || strings.Contains(r.out, "g/big") {
		t.Errorf("region remove --lost: exit %d\n%s%s", r.code, r.out, r.err)
	}
	replicaReason(t, s, "c", "g/only/1.0.0", "b", "NoSource")
	s.at("b").fails(t, 3, nil, "pull", "g/only/1.0.0", "-o", filepath.Join(dir, "gone"))
	out := filepath.Join(dir, "kept")
	s.at("b").ok(t, "pull", "g/big/1.0.0", "-o", out)
	same(t, out, big)
}
