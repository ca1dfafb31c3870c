package logbridge

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAnOfflineNodeIsLoggedOncePerInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, out := recorder(slog.LevelInfo)
		raft, gossip := HC(l), Writer(l)
		want := func(lines int, text string) {
			t.Helper()
			if got := out.String(); strings.Count(got, "\n") != lines || !strings.Contains(got, text) {
				t.Errorf("want %d lines with %q:\n%s", lines, text, got)
			}
			out.Reset()
		}
		for i := range 661 {
			for _, host := range []string{"10.0.0.1", "10.0.0.2"} {
				raft.Error("failed to heartbeat to", "peer", host, "backoff time", i, "error", "refused")
				fmt.Fprintf(gossip, "[ERR] memberlist: Failed fallback TCP ping: timeout 1.%ds: read tcp 10.0.0.9:%d->%s:7947: i/o timeout\n", i, i, host)
			}
			raft.Warn("Election timeout reached, restarting election", "term", i)
			switch i {
			case 59:
				if strings.Contains(out.String(), "WARN") {
					t.Errorf("a restart would log a warning:\n%s", out)
				}
				want(5, "INFO")
			case 60:
				want(5, `level=WARN msg="failed to heartbeat to"`)
			}
			time.Sleep(time.Second)
		}
		want(5, "repeats=599")
		time.Sleep(repeatGap)
		raft.Error("failed to heartbeat to", "peer", "10.0.0.1")
		want(1, "INFO")
		for _, cause := range []string{"disk full", "disk full", "read-only"} {
			raft.Error("failed to append to logs", "error", cause)
		}
		want(2, "read-only")
	})
}
