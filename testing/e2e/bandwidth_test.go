//go:build full

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/testing/harness/seeded"
)

// The test limits, pauses and resumes a running replication, and observes it from a third region.
func TestLimitAndPauseReplication(t *testing.T) {
	t.Parallel()
	s := startServers(t, []string{"a", "b", "c"}, nil)
	dir := t.TempDir()
	one := image(t, filepath.Join(dir, "one"), 96, seeded.Seed(t))
	const version = "g/i/1.0.0"
	copyOf := func() v1.Replica {
		for _, r := range read[v1.VersionStatus](t, s.at("c"), "status", version).Regions {
			if r.Region == "b" && len(r.Replicas) == 1 {
				return r.Replicas[0]
			}
		}
		return v1.Replica{}
	}

	for _, zero := range []string{"0Mbit/s", "0B/s", "0.000000GB/s"} {
		s.fails(t, 2, []string{"rate", "must be above 0", "pause", "remove"}, "limit", "set", zero, "--from", "a", "--to", "b")
	}
	s.fails(t, 2, []string{"rate", "such as 100Mbit/s"}, "limit", "set", "100", "--from", "a")
	s.fails(t, 2, []string{"from"}, "limit", "set", "1MB/s")
	s.fails(t, 2, []string{"rate", "at least"}, "limit", "set", "1kB/s", "--to", "b")
	s.fails(t, 3, []string{"nowhere"}, "limit", "set", "1MB/s", "--from", "a", "--to", "nowhere")
	s.ok(t, "limit", "set", "1MiB/s", "--from", "a", "--to", "b")
	s.ok(t, "publish", one, version, "--regions", "a,b", "--wait", "local", "--priority", "high")

	var before v1.Replica
	eventually(t, "bytes to come", func() error {
		if before = copyOf(); before.Sent == 0 {
			return fmt.Errorf("%+v", before)
		}
		return nil
	})
	growing(t, s.at("c"), version, "b")
	before = copyOf()
	began := time.Now()
	eventually(t, "four more MiB under the limit", func() error {
		now := copyOf()
		// Check only the upper bound, so that a busy machine does not fail the test. Allow for a burst and two frames
		// in flight.
		if most := int64(time.Since(began).Seconds()*mib) + 2*mib; now.Sent-before.Sent > most {
			t.Fatalf("%d bytes in %v under a limit of 1 MiB/s", now.Sent-before.Sent, time.Since(began))
		}
		if now.Sent-before.Sent < 4*mib {
			return fmt.Errorf("%+v", now)
		}
		return nil
	})
	eventually(t, "an uninvolved region to report the right status", func() error {
		p := copyOf()
		if p.Step != "copying" || p.Rate <= 0 || p.ETA <= 0 || p.ETANote == "" || p.Priority != "high" || p.Left <= 0 || p.Left != p.Total-p.Have-p.Sent ||
			len(p.Sources) == 0 || p.Sources[0].Name != "a" {
			return fmt.Errorf("%+v", p)
		}
		return nil
	})
	for _, text := range []string{s.ok(t, "region", "show", "b"), s.ok(t, "status"), s.ok(t, "limit", "list")} {
		if !strings.Contains(text, "1 MiB/s") {
			t.Errorf("the limit is not shown:\n%s", text)
		}
	}

	s.ok(t, "limit", "set", "64KiB/s", "--from", "a", "--to", "b")
	s.at("c").ok(t, "pause", version, "--region", "b")
	var rest v1.Replica
	eventually(t, "the copy to rest", func() error {
		if rest = copyOf(); rest.Step != "paused" || rest.Node != "" || rest.Paused == nil || rest.Paused.By == "" {
			return fmt.Errorf("%+v", rest)
		}
		return nil
	})
	if rest.Sent < 4*mib || rest.Left <= 0 || rest.Left != rest.Total-rest.Have-rest.Sent {
		t.Errorf("the paused replica reports no progress: %+v", rest)
	}
	s.fails(t, 3, nil, "pause", "g/i/9.9.9")
	s.fails(t, 2, []string{"regions", "not a target region"}, "pause", version, "--region", "c")
	s.ok(t, "resume", version)
	eventually(t, "the replication to resume", func() error {
		if p := copyOf(); p.Paused != nil || p.Have < 3*mib {
			return fmt.Errorf("%+v", p)
		}
		return nil
	})
	if p := copyOf(); p.State == "Completed" {
		t.Error("it was done at 64 KiB/s: the test shows nothing")
	}
	// At 64 KiB/s the rest would take many minutes.
	s.ok(t, "limit", "remove", "--from", "a", "--to", "b")
	s.ok(t, "wait", version, "--timeout", "60s")
	out := filepath.Join(dir, "out")
	s.at("b").ok(t, "pull", version, "-o", out)
	same(t, out, one)
	s.fails(t, 5, []string{"nothing to pause"}, "pause", version)
	s.fails(t, 3, nil, "limit", "remove", "--from", "a", "--to", "b")
}

// growing waits for two events that report progress in a region.
func growing(t *testing.T, u user, version, region string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, loggia, "status", "--watch", version, "--output", "json")
	cmd.Env = u.env
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { cancel(); _ = cmd.Wait() }() // it was killed
	sent := int64(0)
	for events, more := json.NewDecoder(out), 0; more < 3; { // the first event is the initial state
		var e v1.Event
		if err := events.Decode(&e); err != nil {
			t.Fatalf("after %d events with more bytes, the last with %d: %v", more, sent, err)
		}
		if e.Version == nil {
			continue
		}
		for _, r := range e.Version.Regions {
			if r.Region == region && len(r.Replicas) == 1 && r.Replicas[0].Sent > sent {
				sent = r.Replicas[0].Sent
				more++
			}
		}
	}
}
