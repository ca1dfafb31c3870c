//go:build unix

package agent

import (
	"testing"
	"time"
)

func TestWindowFollowsAPOSIXZone(t *testing.T) {
	for tz, opens := range map[string]int{"JST-9": 3, "CET-1CEST,M3.5.0,M10.5.0/3": 10, "<-03>3": 15, ":UTC": 12, "": 12,
		"Mars/Olympus": -1, "JST": -1, "/no/such/zone": -1} {
		t.Setenv("TZ", tz)
		w, err := ParseWindow("12:00-13:00")
		if err != nil {
			t.Fatalf("TZ=%s keeps the agent from starting: %v", tz, err)
		}
		_, err = posixZone()
		at := time.Date(2030, time.July, 1, opens, 0, 0, 0, time.UTC)
		if (err != nil) != (opens < 0) || err == nil && (w.closedAt(at) != "" || w.closedAt(at.Add(-time.Minute)) == "") {
			t.Errorf("TZ=%s: the window does not open at %d UTC: %v", tz, opens, err)
		}
	}
}
