package history

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
)

// maxOperations limits the operations that a summary of changes names.
const maxOperations = 2

// backupOperation is logged as a write, but changes nothing.
const backupOperation = "Loggia.Cluster/backups/action"

// automaticCallers are the callers in the activity log that are no principals. Each side of a split repeats their changes.
var automaticCallers = []string{"upkeep", "keys", "retention", "recovery"}

// changes summarizes what principals have changed. It names no resource, because a reader of the cluster's problems may
// have no access to other tenants.
type changes struct {
	Count      int      `json:"count,omitempty"`
	Operations []string `json:"operations,omitempty"` // the latest first
	Incomplete bool     `json:"incomplete,omitempty"` // there may be more
}

// changesSince reads the events in the cluster state. Earlier ones are in files, or have expired.
func changesSince(v *state.View, since time.Time) (c changes) {
	events := v.RecentEvents()
	if segments := v.ActivitySegments(); len(segments) > 0 {
		c.Incomplete = segments[len(segments)-1].Newest.After(since)
	}
	c.Incomplete = c.Incomplete || v.Meta().Time.Sub(since) > state.ShortActivityRetention
	for _, e := range slices.Backward(events) {
		changed := e.Category == gallery.CategoryAdministrative && e.Status != gallery.EventFailed && e.Operation != backupOperation
		automatic := e.Method == "" && slices.Contains(automaticCallers, e.Caller)
		if !changed || automatic || !e.Time.After(since) {
			continue
		}
		c.Count++
		if len(c.Operations) < maxOperations && !slices.Contains(c.Operations, e.Operation) {
			c.Operations = append(c.Operations, e.Operation)
		}
	}
	return c
}

func (c changes) none() bool { return c.Count == 0 && !c.Incomplete }

func (c changes) String() string {
	switch {
	case c.none():
		return "none"
	case c.Count == 0:
		return "unknown"
	}
	text := fmt.Sprintf("%d (latest: %s)", c.Count, strings.Join(c.Operations, ", "))
	if c.Incomplete {
		return "at least " + text
	}
	return text
}
