package stores

import (
	"context"
	"encoding/json"

	"loggia/blobstore"
	"loggia/blobstore/probe"
	"loggia/gallery"
)

// probeStore tests a store and logs the warnings. A registered store passes even if it is full.
func (k *Keeper) probeStore(ctx context.Context, name string, id gallery.StoreID, s blobstore.Store) (probe.Abilities, error) {
	options := probe.Options{Now: k.o.Now}
	var previous probe.Abilities
	if row := k.o.State().Store(id); row != nil && json.Unmarshal(row.Abilities, &previous) == nil {
		options.Previous = &previous
	}
	found, err := probe.Probe(ctx, s, options)
	if err != nil {
		return found, err
	}
	for _, warning := range found.Warnings {
		k.o.Log.Warn("check the store's bucket settings", "store", name, "warning", warning)
	}
	if found.Full {
		k.o.Log.Warn("the store is full: reads and deletes work, writes fail until it has space", "store", name)
	}
	return found, nil
}
