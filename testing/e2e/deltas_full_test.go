//go:build full

package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/testing/harness/disks"
	"loggia/testing/harness/seeded"
)

func TestEncryptedDeltas(t *testing.T) {
	t.Parallel()
	s := startServersWith(t, []string{"a", "b", "c"}, nil, "deltas: {mode: always}\n")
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

func TestDeltasResumeAfterKill(t *testing.T) {
	t.Parallel()
	const size = 96 * mib
	s := startServersWith(t, []string{"a", "b", "c"}, nil, "deltas: {mode: always}\n")
	one := filepath.Join(t.TempDir(), "disk.raw")
	if err := disks.Random(one, size, seeded.Seed(t)); err != nil {
		t.Fatal(err)
	}
	two := rebuild(t, one, one+".2")
	if err := disks.Overwrite(two, disks.Extent{Offset: size - 4*mib, Length: 4 * mib}, seeded.Seed(t)+1); err != nil {
		t.Fatal(err)
	}
	s.ok(t, "publish", one, "g/i/1.0.0", "--regions", "a,b")
	s.ok(t, "publish", two, "g/i/2.0.0", "--regions", "a")
	s.ok(t, "limit", "set", "64KiB/s", "--to", "b") // the deltas take about 5 s, and the new end a minute
	s.ok(t, "version", "update", "g/i/2.0.0", "--regions", "a,b")
	// The timeout limits each step, since the whole takes as long as the CPU needs.
	for saved := int64(size / 8); saved <= size*3/4; saved += size / 8 {
		eventually(t, fmt.Sprintf("deltas for %d bytes", saved), func() error {
			if r := read[v1.VersionStatus](t, s.at("b"), "status", "g/i/2.0.0").Regions; len(r) < 2 || r[1].Replicas[0].SavedByDeltas < saved {
				return fmt.Errorf("%+v", r)
			}
			return nil
		})
		t.Logf("%s: deltas have saved %d bytes", time.Now().Format(time.TimeOnly), saved)
	}
	s.daemons["b"].kill(t)
	s.begin("b")
	s.ready(t, "b")
	s.ok(t, "limit", "set", "50Mbit/s", "--to", "b")
	s.ok(t, "wait", "g/i/2.0.0")
	pullEnds(t, s.at("b"), 0, "g/i/2.0.0", two)
	s.daemons["b"].stop(t)
	completions := regexp.MustCompile(`saved_by_deltas=(\d+)`).FindAllStringSubmatch(loadText(t, s.daemons["b"].log), -1)
	if len(completions) != 2 {
		t.Fatalf("the log has %d completed replicas, want 2", len(completions))
	}
	if saved, _ := strconv.Atoi(completions[1][1]); saved > size*7/8 {
		t.Errorf("deltas saved %d of %d bytes after the restart: want only the rest", saved, size)
	}
}
