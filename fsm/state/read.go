package state

import (
	"bytes"
	"cmp"
	"iter"
	"slices"

	"loggia/gallery"
)

// Cluster returns the cluster's row, or nil before the cluster is bootstrapped.
func (v *View) Cluster() *gallery.Cluster { return find(v, clusters, []byte{0}) }

// Region returns one region.
func (v *View) Region(name gallery.RegionName) *gallery.Region { return find(v, regions, key(name)) }

// Regions returns all regions.
func (v *View) Regions() []*gallery.Region { return list(v, regions, "id", nil) }

// Store returns one store.
func (v *View) Store(id gallery.StoreID) *gallery.Store {
	return cmp.Or(v.storeOverride(id), find(v, stores, key(id)))
}

// Readable reports whether a replica's store exists and was readable when it was last reported.
func (v *View) Readable(r *gallery.Replica) bool {
	s := v.Store(r.Store)
	return s != nil && s.Readable()
}

// Stores returns the stores of a region, or all stores if region is empty.
func (v *View) Stores(region gallery.RegionName) []*gallery.Store {
	var rows []*gallery.Store
	if region == "" {
		rows = list(v, stores, "id", nil)
	} else {
		rows = list(v, stores, "region", key(region))
	}
	for i, row := range rows {
		rows[i] = cmp.Or(v.storeOverride(row.ID), row)
	}
	return rows
}

// WithStores returns a view for display, in which the given rows replace the stores with the same IDs. Values that are
// computed through Derive do not see these replacements.
func (v *View) WithStores(rows []*gallery.Store) *View {
	overrides := map[gallery.StoreID]*gallery.Store{}
	for _, row := range rows {
		overrides[row.ID] = row
	}
	out := *v
	out.storeOverrides = &overrides
	return &out
}

// storeOverride returns the row that WithStores has set for a store, or nil. The map is behind a pointer so that View
// stays comparable.
func (v *View) storeOverride(id gallery.StoreID) *gallery.Store {
	if v.storeOverrides == nil {
		return nil
	}
	return (*v.storeOverrides)[id]
}

// Node returns one node.
func (v *View) Node(id gallery.NodeID) *gallery.Node { return find(v, nodes, key(id)) }

// Nodes returns the nodes of a region, or all nodes if region is empty.
func (v *View) Nodes(region gallery.RegionName) []*gallery.Node {
	if region == "" {
		return list(v, nodes, "id", nil)
	}
	return list(v, nodes, "region", key(region))
}

// AccessToken returns one access token.
func (v *View) AccessToken(id gallery.TokenID) *gallery.AccessToken {
	return find(v, accessTokens, key(id))
}

// AccessTokens returns all access tokens.
func (v *View) AccessTokens() []*gallery.AccessToken { return list(v, accessTokens, "id", nil) }

// JoinToken returns one join token.
func (v *View) JoinToken(id gallery.TokenID) *gallery.JoinToken { return find(v, joinTokens, key(id)) }

// JoinTokens returns all join tokens.
func (v *View) JoinTokens() []*gallery.JoinToken { return list(v, joinTokens, "id", nil) }

// Gallery returns one gallery.
func (v *View) Gallery(ref gallery.GalleryRef) *gallery.Gallery {
	return find(v, galleries, galleryKey(ref))
}

// Galleries returns the galleries of a subscription, or all galleries if sub is empty.
func (v *View) Galleries(sub gallery.SubscriptionID) []*gallery.Gallery {
	if sub == "" {
		return list(v, galleries, "id", nil)
	}
	return list(v, galleries, "id", key(sub))
}

// Image returns an image or application definition, depending on the kind of ref.
func (v *View) Image(ref gallery.ImageRef) *gallery.Image { return find(v, images, imageKey(ref)) }

// Images returns the image definitions of a gallery.
func (v *View) Images(ref gallery.GalleryRef) []*gallery.Image {
	return slices.DeleteFunc(v.Artifacts(ref), func(i *gallery.Image) bool { return i.Ref.Kind != gallery.ArtifactImage })
}

// Applications returns the application definitions of a gallery.
func (v *View) Applications(ref gallery.GalleryRef) []*gallery.Image {
	return list(v, images, "id", append(galleryKey(ref), applicationMark...))
}

// Artifacts returns the image and application definitions of a gallery.
func (v *View) Artifacts(ref gallery.GalleryRef) []*gallery.Image {
	return list(v, images, "id", galleryKey(ref))
}

// ImageByIdentifier returns the image definition of a gallery that has an identifier, ignoring case.
func (v *View) ImageByIdentifier(ref gallery.GalleryRef, id gallery.Identifier) *gallery.Image {
	return findBy(v, images, "identifier", identifierKey(&gallery.Image{Ref: gallery.ImageRef{GalleryRef: ref}, Identifier: id}))
}

// Version returns one image version. The spelling must match, because roles and locks are bound to the name.
func (v *View) Version(ref gallery.VersionRef) *gallery.ImageVersion {
	if row := v.VersionByNumber(ref); row != nil && row.Ref.Version == ref.Version {
		return row
	}
	return nil
}

// VersionsImporting returns the versions with the given home region that have an import to run.
func (v *View) VersionsImporting(home gallery.RegionName) []*gallery.ImageVersion {
	return list(v, versions, "importing", key(home))
}

// Versions returns the versions of an image, or of an application, in numeric order.
func (v *View) Versions(ref gallery.ImageRef) []*gallery.ImageVersion {
	return list(v, versions, "id", imageKey(ref))
}

// AllVersions returns every image version, by subscription, gallery, image and number.
func (v *View) AllVersions() []*gallery.ImageVersion { return list(v, versions, "id", nil) }

// VersionsOfDisk returns the versions that use a disk.
func (v *View) VersionsOfDisk(id gallery.DiskID) []*gallery.ImageVersion {
	return list(v, versions, "disk", key(id))
}

// VersionsOfRegion returns the versions that target a region. It scans all versions.
func (v *View) VersionsOfRegion(name gallery.RegionName) []*gallery.ImageVersion {
	return slices.DeleteFunc(v.AllVersions(), func(x *gallery.ImageVersion) bool {
		return !slices.ContainsFunc(x.Publishing.TargetRegions, func(t gallery.TargetRegion) bool { return t.Region == name })
	})
}

// Latest returns the version that `latest` names in a region, or nil.
func (v *View) Latest(region gallery.RegionName, ref gallery.ImageRef) *gallery.ImageVersion {
	if region == "" {
		return nil
	}
	return v.latest(ref, region, Owner, nil)
}

// VersionStatus returns the replication status of a version in each of its target regions.
func (v *View) VersionStatus(version *gallery.ImageVersion) []gallery.RegionStatus {
	var rows []gallery.Replica
	for _, d := range version.Disks {
		for _, r := range v.ReplicasOfDisk(d.Disk) {
			row := *r
			row.Paused = v.PauseOf(r)
			rows = append(rows, row)
		}
	}
	return version.Status(rows)
}

// GalleriesIn counts the galleries of a subscription whose home is a region.
func (v *View) GalleriesIn(sub gallery.SubscriptionID, at gallery.RegionName) int {
	return count(v, galleries, key(sub), func(g *gallery.Gallery) bool { return g.Location == at })
}

// DefinitionsIn counts the definitions of a subscription, of all kinds, whose home is a region.
func (v *View) DefinitionsIn(sub gallery.SubscriptionID, at gallery.RegionName) int {
	return count(v, images, key(sub), func(i *gallery.Image) bool { return i.Location == at })
}

// count returns the number of rows that have a key with the given prefix and satisfy the predicate.
func count[T Row](v *View, t *table[T], prefix []byte, is func(*T) bool) int {
	n := 0
	for r := range v.iterate(t.name, "id", prefix, false) {
		if is(r.(*T)) {
			n++
		}
	}
	return n
}

// VersionByNumber returns the version with the number of ref, ignoring leading zeros in its name, or nil.
func (v *View) VersionByNumber(ref gallery.VersionRef) *gallery.ImageVersion {
	return find(v, versions, versionKey(ref))
}

// VersionsAfter yields all versions in key order, starting after the given one, which need not exist. Nil starts at the first.
func (v *View) VersionsAfter(after *gallery.VersionRef) iter.Seq[*gallery.ImageVersion] {
	if after == nil {
		return seek(v, versions, nil, nil)
	}
	return seek(v, versions, nil, versionKey(*after))
}

// VersionsOfImageAfter is VersionsAfter within one definition.
func (v *View) VersionsOfImageAfter(ref gallery.ImageRef, after *gallery.Version) iter.Seq[*gallery.ImageVersion] {
	if after == nil {
		return seek(v, versions, imageKey(ref), imageKey(ref))
	}
	return seek(v, versions, imageKey(ref), versionKey(gallery.VersionRef{ImageRef: ref, Version: *after}))
}

// seek yields the rows whose key starts with prefix and is greater than after, without visiting earlier rows.
func seek[T Row](v *View, t *table[T], prefix, after []byte) iter.Seq[*T] {
	return func(yield func(*T) bool) {
		rows, err := v.txn.LowerBound(t.name, "id", after)
		if err != nil {
			panic(err) // tables and indexes are constants
		}
		for range v.iterate(t.name, "id", prefix, false) { // registers the watch, which LowerBound does not offer
			break
		}
		for next := rows.Next(); next != nil; next = rows.Next() {
			row := next.(*T)
			key := t.key(row)
			if !bytes.HasPrefix(key, prefix) || !bytes.Equal(key, after) && !yield(row) {
				return
			}
		}
	}
}

// SnapshotsAfter yields the snapshots of one subscription in key order, starting after the given reference. If the
// reference has no group and no name, it yields all of the subscription's snapshots.
func (v *View) SnapshotsAfter(after gallery.SnapshotRef) iter.Seq[*gallery.Snapshot] {
	return seek(v, snapshots, key(after.Subscription), snapshotKey(after))
}
