package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func bootHintPut(e *entry, c *command.BootHintPut) (*none, error) {
	row := &gallery.BootHint{Version: c.Version, LUN: c.LUN, Root: c.Root, Order: c.Order, Recorded: e.Now()}
	if err := state.CheckBootHint(e.View, row); err != nil {
		return nil, err
	}
	state.Put(e.Tx, row)
	return nil, nil
}

func bootHintDelete(e *entry, c *command.BootHintDelete) (*none, error) {
	if e.View.Version(c.Version) == nil || len(e.BootHints(c.Version)) == 0 {
		return nil, notFound("boot hint", c.Version)
	}
	dropBootHints(e.Tx, c.Version)
	return nil, nil
}

// dropBootHints deletes the hints of a version, unless it is soft-deleted.
func dropBootHints(tx *state.Tx, ref gallery.VersionRef) {
	if tx.DeletedVersion(ref) != nil {
		return
	}
	for _, h := range tx.BootHints(ref) {
		state.Delete(tx, h)
	}
}
