package rescue

import (
	"cmp"
	"slices"
	"time"

	"loggia/node/data/catalog"
)

// This file chooses among the catalog entries that have the same name. Within a generation, the newest entry wins. A
// recovered cluster starts a new generation from an older state, so the entries of earlier generations can still record
// changes that the newer entries lack.

// chooseVersion returns the version that a name stands for, and the other versions that have had that name.
func (inv *Inventory) chooseVersion(candidates []*Version) (chosen *Version, superseded []*Version) {
	slices.SortStableFunc(candidates, func(a, b *Version) int { return b.from.key.Compare(a.from.key.Position) })
	chosen = candidates[0]
	for _, other := range candidates[1:] {
		// The number was used again after the state from which the cluster was recovered.
		reused := other.Created.After(chosen.Created) && !catalog.SameContent(other.Disks, chosen.Disks)
		if reused && other.Doubt == "" && inv.laterThan(other.from, chosen.from) != nil {
			chosen = other
		}
	}

	for _, other := range candidates {
		switch {
		case other == chosen:
		case !catalog.SameContent(other.Disks, chosen.Disks) || sameGeneration(other.from.key, chosen.from.key):
			superseded = append(superseded, other)
		default:
			inv.inherit(chosen, other)
		}
	}
	if chosen.Doubt == "" {
		chosen.Doubt = inv.droppedAfterBackup(chosen, candidates)
	}
	return chosen, superseded
}

func sameGeneration(a, b catalog.Key) bool {
	return a.Cluster == b.Cluster && a.Generation == b.Generation
}

// laterThan checks whether the entry earlier, from an earlier generation, was written after the state from which the
// generation of newer was recovered. If so, it returns the record of that recovery. Otherwise it returns nil.
func (inv *Inventory) laterThan(earlier, newer stored) *catalog.Recovery {
	if earlier.key.Cluster != newer.key.Cluster || earlier.key.Generation >= newer.key.Generation {
		return nil
	}
	for _, c := range inv.Catalogs {
		if c.Cluster != newer.key.Cluster || c.Generation != newer.key.Generation || c.recovery() == nil {
			continue
		}
		// The times can mislead after a second recovery. But a node keeps an entry of an earlier generation beside its
		// own entry only if the kept one is later than the recovered state, so a kept entry is also proof.
		if !earlier.writer.Time.Before(c.recovery().Time) || c == earlier.in && c.keptIntact {
			return c.recovery()
		}
	}
	// After a further recovery, no head describes the generation of newer any more.
	if recovered := newer.writer.Recovered; !recovered.IsZero() && earlier.writer.Time.After(recovered) {
		return &catalog.Recovery{Time: recovered}
	}
	return nil
}

// inherit copies a revocation, a deletion, settings or signatures that v lacks from other, which is an entry for the same
// content from another generation or cluster.
func (inv *Inventory) inherit(v, other *Version) {
	// Raft indexes keep growing across recoveries, so they can be compared within one cluster, but not between two.
	undone := v.RevocationUndone > other.from.key.Index || v.RevocationUndone > 0 && v.from.key.Cluster != other.from.key.Cluster
	if v.Revocation == nil && other.Revocation != nil && !undone {
		v.Revocation = other.Revocation
		v.revokedAt = other.from.key
	}

	recovery := inv.laterThan(other.from, v.from)
	if recovery == nil {
		return
	}
	if v.Deleted.IsZero() && other.from.key.Subject == v.from.key.Subject && !recovery.Outdated(other.from.writer, other.Deleted) {
		v.Deleted = other.Deleted
	}
	changed := cmp.Or(other.from.changed, other.from.writer.Time)
	if own := v.settingsIn.changed; !own.IsZero() && changed.After(own) && !recovery.Outdated(other.from.writer, changed) {
		copySettings(&v.Version, &other.Version)
		v.settingsIn = other.from
	}
	if other.signatures > v.signatures {
		v.Signed = true
		v.signatures = other.signatures
		v.signedIn = other.from
	}
}

// copySettings copies what an update of a version can change, except for the custom actions, which signatures cover.
func copySettings(to, from *catalog.Version) {
	to.Tags = from.Tags
	to.Regions = from.Regions
	to.ExcludeFromLatest = from.ExcludeFromLatest
	to.EndOfLife = from.EndOfLife
	to.BlockDeletion = from.BlockDeletion
}

// droppedAfterBackup returns a reason to believe that a version was deleted after the state from which its cluster was
// recovered, or "". The evidence is a store whose catalog had dropped the version. That does not count if another entry
// of the version shows that the store had only lost its replica.
func (inv *Inventory) droppedAfterBackup(v *Version, candidates []*Version) string {
	for _, c := range inv.Catalogs {
		recovery := c.recovery()
		if recovery == nil || recovery.Incomplete || c.Cluster != v.from.key.Cluster || !c.dropped[v.from.key.ID] {
			continue
		}
		moved := slices.ContainsFunc(candidates, func(other *Version) bool {
			return other.from.key.Subject == v.from.key.Subject && other.from.key.Generation < c.Generation && !other.heldBy(c.id)
		})
		if !moved {
			return "store " + c.Store + " had dropped it before the cluster was recovered"
		}
	}
	return ""
}

// droppedBy returns a reason to believe that a version was deleted although some stores still have its entry, or "".
// The evidence is another store that once held the version, and whose catalog is complete, lacks the version, and is
// newer than the catalogs that list it.
func (inv *Inventory) droppedBy(v *Version, newest catalog.Key) string {
	// While a recovered cluster keeps the entry for an operator, only the catalogs from before that recovery can be compared.
	pending := slices.ContainsFunc(inv.Catalogs, func(c *Catalog) bool {
		k, has := c.newest[newest.Subject]
		return has && k.Generation < c.Generation && c.recovery() != nil
	})
	positionOf := func(c *Catalog) catalog.Position {
		if pending && c.recovery() != nil {
			return c.recovery().Last
		}
		return c.Position
	}

	lastSeen := newest.Position
	for _, c := range inv.Catalogs {
		k, has := c.newest[newest.Subject]
		// A recovered cluster leaves the entries of versions that it does not know in the catalog. So a catalog's
		// position shows that the version still existed only if the entry has that position's generation.
		at := positionOf(c)
		if has && k.Generation == at.Generation && at.Compare(lastSeen) > 0 {
			lastSeen = at
		}
	}
	for _, c := range inv.Catalogs {
		_, has := c.newest[newest.Subject]
		later := c.Cluster == newest.Cluster && positionOf(c).Compare(lastSeen) > 0
		if v.heldBy(c.id) && later && c.Complete && !has {
			return "store " + c.Store + " has a newer catalog, and no longer holds it"
		}
	}
	return ""
}

// chooseDefinition returns the newest entry of a definition, with each channel as it was moved last in any generation.
func (inv *Inventory) chooseDefinition(candidates []named[*catalog.Definition]) named[*catalog.Definition] {
	slices.SortStableFunc(candidates, func(a, b named[*catalog.Definition]) int { return b.from.key.Compare(a.from.key.Position) })
	chosen := candidates[0]
	merged := *chosen.entry
	merged.Channels = slices.Clone(merged.Channels)
	chosen.entry = &merged

	for _, other := range candidates[1:] {
		recovery := inv.laterThan(other.from, chosen.from)
		if recovery == nil {
			continue
		}
		merged.EncryptedDomains = slices.Concat(merged.EncryptedDomains, other.entry.EncryptedDomains)
		merged.Channels = slices.DeleteFunc(merged.Channels, func(c catalog.Channel) bool {
			return channelIndex(other.entry, c.Name) < 0 && recovery.KnownTo(other.from.writer, c.Moved) // it was deleted later
		})
		for _, c := range other.entry.Channels {
			i := channelIndex(&merged, c.Name)
			switch {
			case recovery.Outdated(other.from.writer, movedAt(c, other.from)):
			case i < 0:
				merged.Channels = append(merged.Channels, c)
			case !movedAt(c, other.from).Before(merged.Channels[i].Moved):
				merged.Channels[i] = c
			}
		}
	}
	return chosen
}

func channelIndex(d *catalog.Definition, name string) int {
	return slices.IndexFunc(d.Channels, func(c catalog.Channel) bool { return c.Name == name })
}

// movedAt returns when a channel last moved. An entry of release 0.7.0 does not say, so its own time is the upper bound.
func movedAt(c catalog.Channel, from stored) time.Time { return cmp.Or(c.Moved, from.writer.Time) }
