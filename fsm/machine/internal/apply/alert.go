package apply

import (
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// AppendAlert logs an event of the category Alert at the entry's time, if the cluster version has that category.
func AppendAlert(tx *state.Tx, event gallery.Event) {
	if Knows(tx.View, feature.Alerts) {
		event.Time = tx.Now()
		event.Category = gallery.CategoryAlert
		AppendEvent(tx, event)
	}
}
