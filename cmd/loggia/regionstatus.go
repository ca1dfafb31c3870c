package main

import (
	"fmt"
	"strings"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/display"
)

// collectionText describes a region's last garbage collection and any that is running.
func collectionText(c *v1.RegionCollection) string {
	if c == nil {
		return ""
	}
	var out []string
	if !c.Ended.IsZero() {
		out = append(out, "last "+display.Time(c.Ended), display.Size(c.Freed)+" freed")
	}
	if c.Waiting > 0 {
		out = append(out, display.Size(c.Waiting)+" marked for deletion after the grace period")
	}
	if len(c.Stopped) > 0 {
		out = append(out, "ABORTED, nothing deleted: "+strings.Join(c.Stopped, "; "))
	}
	if len(c.Running) > 0 {
		out = append(out, "running on "+strings.Join(c.Running, ", "))
	}
	return strings.Join(out, ", ")
}

// checkText describes a region's last scrub and any that is running.
func checkText(c *v1.RegionCheck) string {
	if c == nil {
		return ""
	}
	var out []string
	if !c.Ended.IsZero() {
		out = append(out, "last "+display.Time(c.Ended), findings(c))
		if c.Repaired > 0 {
			out = append(out, fmt.Sprintf("%d replicas repaired", c.Repaired))
		}
		if c.Whole.IsZero() {
			out = append(out, fmt.Sprintf("first full scrub at %.0f%%", c.Percent))
		} else {
			out = append(out, fmt.Sprintf("last full scrub %s, next at %.0f%%", display.Time(c.Whole), c.Percent))
		}
	}
	if c.Failed > 0 {
		out = append(out, fmt.Sprintf("%d repositories FAILED", c.Failed))
	}
	if c.Message != "" {
		out = append(out, c.Message)
	}
	if len(c.Running) > 0 {
		out = append(out, "running on "+strings.Join(c.Running, ", "))
	}
	return strings.Join(out, ", ")
}

func findings(c *v1.RegionCheck) string {
	var out []string
	for _, f := range []struct {
		n    int64
		what string
	}{{c.Lost, "lost"}, {c.Damaged, "damaged"}, {c.Unindexed, "unindexed"}, {c.Unknown, "unknown"}} {
		if f.n > 0 {
			out = append(out, fmt.Sprintf("%d %s", f.n, f.what))
		}
	}
	if len(out) == 0 {
		return "nothing lost or damaged"
	}
	return "FOUND " + strings.Join(out, ", ")
}
