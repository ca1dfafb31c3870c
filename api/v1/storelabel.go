package v1

import "loggia/gallery"

// Label returns the store's state as people see it: "read-only" replaces "full" unless the store lacks space.
func (s Store) Label() string {
	return gallery.StoreLabel(gallery.StoreState(s.State), gallery.StoreCause(s.Cause))
}
