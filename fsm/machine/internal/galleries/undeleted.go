package galleries

import (
	"time"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/gallery"
	"loggia/internal/feature"
)

// undeletedAt returns the value of ImageVersion.Undeleted after a write. old may be nil.
func undeletedAt(e *apply.Entry, c *command.VersionPut, old *gallery.ImageVersion) time.Time {
	switch {
	case old == nil:
		return time.Time{}
	case c.Restore && e.Knows(feature.RetentionKeepsArrivals):
		return e.Now()
	}
	return old.Undeleted
}
