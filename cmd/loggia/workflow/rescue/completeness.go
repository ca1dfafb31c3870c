package rescue

import (
	"fmt"
	"slices"

	"loggia/gallery"
	"loggia/node/data/catalog"
)

// This file finds the definitions that a catalog may describe wrongly. A copy of a store lacks entries if the tool that
// copied it stopped halfway, and has outdated entries if that tool never deletes. Either can hide a revocation or a deletion.

// gap is a definition that a catalog's head lists, but of which no store has a readable entry.
type gap struct {
	in       *Catalog
	gallery  gallery.GalleryRef // folded; zero if no store has its entry either
	anywhere bool               // the head does not say what is missing
}

// definitionIn is a definition in one domain, which has one entry and one group in the head.
type definitionIn struct {
	image  gallery.ImageRef // folded
	domain gallery.Domain
}

// findDoubts fills in doubtful and gaps. It runs after all entries have been read.
func (inv *Inventory) findDoubts() {
	affected := map[*Catalog]map[gallery.ImageRef]bool{}
	for _, c := range inv.Catalogs {
		if c.Cluster != "" {
			affected[c] = inv.affectedDefinitions(c)
		}
	}

	for _, c := range inv.Catalogs {
		for image := range affected[c] {
			vouches := func(other *Catalog) bool { return !affected[other][image] && inv.supersedes(other, c, image) }
			if inv.doubtful[image] == "" && !slices.ContainsFunc(inv.Catalogs, vouches) {
				inv.doubtful[image] = fmt.Sprintf("its entries in store %s are not those that the catalog's head lists", c.Store)
			}
		}
	}

	inv.gaps = slices.DeleteFunc(inv.gaps, func(g gap) bool {
		return slices.ContainsFunc(inv.Catalogs, func(other *Catalog) bool {
			return other.Complete && !other.lacksKept && other.id == g.in.id && other.Compare(g.in.Position) >= 0
		})
	})
}

// affectedDefinitions returns the definitions whose entries in a catalog are not the ones that its head was written for.
func (inv *Inventory) affectedDefinitions(c *Catalog) map[gallery.ImageRef]bool {
	affected := map[gallery.ImageRef]bool{}
	switch {
	case c.Complete:
	case c.head != nil && len(c.head.Groups) > 0:
		inv.compareGroups(c, affected)
	default:
		// A head written by release 0.7.0 has only one checksum for the whole catalog. If some entries are newer than
		// the head, they explain the mismatch: a node stopped while it was changing them. Without such entries, any
		// definition may be the cause.
		newer := func(k catalog.Key) bool { return c.head != nil && k.Compare(c.Position) > 0 }
		interrupted := slices.ContainsFunc(c.keys, newer)
		for _, k := range c.keys {
			if image, named := inv.images[k.Subject]; named && (!interrupted || newer(k)) {
				affected[image] = true
			}
		}
		if !interrupted {
			inv.gaps = append(inv.gaps, gap{in: c, anywhere: true})
		}
	}

	// A copy of a store may still have entries from before a recovery that the recovered cluster has since removed.
	if c.recovery() != nil && !c.keptIntact {
		for _, v := range inv.versions {
			if _, has := c.newest[v.from.key.Subject]; has && v.from.key.Generation < c.Generation {
				affected[v.ref.ImageRef.Fold()] = true
			}
		}
	}
	if c.lacksKept {
		for _, k := range c.keys {
			if image, named := inv.images[k.Subject]; named {
				affected[image] = true
			}
		}
		inv.gaps = append(inv.gaps, gap{in: c, anywhere: true})
	}
	return affected
}

// checkKept sets keptIntact and lacksKept. It compares the catalog's entries of earlier generations with the checksum
// and the count that the head recorded for them.
func (c *Catalog) checkKept() {
	earlier := slices.DeleteFunc(slices.Clone(c.keys), func(k catalog.Key) bool {
		return k.Generation >= c.Generation || k.Kind == catalog.KindHead
	})
	c.keptIntact = catalog.KeptSum(earlier) == c.head.Recovery.Kept
	c.lacksKept = len(earlier) < c.head.Recovery.KeptCount
}

// compareGroups adds the definitions whose entries do not match their group in the head.
func (inv *Inventory) compareGroups(c *Catalog, affected map[gallery.ImageRef]bool) {
	// Only entries of the head's generation are compared. A node that stopped during its first catalog update after a
	// recovery has left those entries untouched.
	ofAnotherGeneration := func(k catalog.Key) bool { return k.Generation != c.Generation }
	sums := map[definitionIn][]catalog.Hash{}
	for subject, k := range catalog.Newest(slices.DeleteFunc(slices.Clone(c.keys), ofAnotherGeneration)) {
		if image, named := inv.images[subject]; named {
			at := definitionIn{image, subject.Domain}
			sums[at] = append(sums[at], k.Sum)
		}
	}

	listed := map[[8]byte]catalog.Group{}
	for _, g := range catalog.UnpackGroups(c.head.Groups) {
		listed[g.Definition] = g
	}
	for subject, image := range inv.images {
		if subject.Kind != catalog.KindDefinition || subject.Cluster != c.Cluster {
			continue
		}
		at := definitionIn{image, subject.Domain}
		have := catalog.NewGroup(subject.ID, catalog.Hash{}, sums[at])
		want, isListed := listed[have.Definition]
		if isListed && want.Sum != have.Sum || !isListed && len(sums[at]) > 0 {
			affected[image] = true
		}
		delete(listed, have.Definition)
		delete(sums, at)
	}
	for at := range sums { // versions without a definition
		affected[at.image] = true
	}

	for subject := range c.newest {
		if subject.Kind == catalog.KindDefinition && inv.isLocked(subject.Domain) {
			delete(listed, [8]byte(subject.ID[:])) // Inventory.Locked already reports these definitions
		}
	}
	for _, g := range listed {
		inv.gaps = append(inv.gaps, gap{in: c, gallery: inv.galleryIDs[g.Gallery]})
	}
}

// supersedes reports whether the catalog other can be trusted for a definition that is in doubt in the catalog c. For
// that, other must be at least as new as c, and its store must hold, or have held, each version that c lists.
func (inv *Inventory) supersedes(other, c *Catalog, image gallery.ImageRef) bool {
	if other == c || other.Cluster != c.Cluster || other.head == nil || other.Compare(c.Position) < 0 {
		return false
	}
	knowsIt := other.id == c.id
	for _, v := range inv.byImage[image] {
		k, inDoubtful := c.newest[v.from.key.Subject]
		_, inOther := other.newest[v.from.key.Subject]
		if inDoubtful && (k.Compare(other.Position) > 0 || !inOther && !v.heldBy(other.id)) {
			return false
		}
		knowsIt = knowsIt || inOther
	}
	return knowsIt
}

// InDoubt says why a definition may have other versions, revocations or channels than the catalogs show, or returns "".
func (inv *Inventory) InDoubt(v *Version) string { return inv.doubtful[v.ref.ImageRef.Fold()] }

// doubtError refuses to act on a definition that is in doubt.
func doubtError(resource, doubt, advice string) error {
	return damageError(resource, "the definition is in doubt: %s, so a version may be missing, revoked or deleted; "+
		"add a complete store with --store, %s", doubt, advice)
}

// gapIn returns a catalog that may lack a whole definition of a gallery, or nil. A zero ref matches every gallery.
func (inv *Inventory) gapIn(ref gallery.GalleryRef) *Catalog {
	for _, g := range inv.gaps {
		if ref == (gallery.GalleryRef{}) || g.gallery == ref.Fold() || g.anywhere {
			return g.in
		}
	}
	return nil
}
