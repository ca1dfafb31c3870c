package upload

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"loggia/api/audit"
	"loggia/api/azure/armid"
	"loggia/api/sample"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/bases"
)

// baseSearch narrows the node's own choice of bases. A zero field has no effect.
type baseSearch struct {
	domain gallery.Domain
	store  gallery.StoreID
	sample string // of the new disk
}

// bases returns the disks whose chunks the client need not send, the likeliest first. These are the disks of the
// versions that it names. The node adds its own choice if names is nil, or if a sample comes with some names. The caller
// must be allowed to read them. A base without a local replica is skipped, since bases only save bytes.
func (u *Uploads) bases(ctx context.Context, v *state.View, names []string, target string, s baseSearch) ([]*gallery.Disk, error) {
	if names == nil {
		return u.chooseBases(ctx, v, target, s)
	}
	var out []*gallery.Disk
	for _, name := range names {
		ref, err := gallery.ParseVersionRef("", name)
		if err != nil {
			return nil, err
		}
		if err := u.o.Rights.Read(ctx, string(ref.Gallery), string(ref.Image), ref.Version.String()); err != nil {
			return nil, err
		}
		row, err := u.o.Versions.FindMetadata(ctx, v, string(ref.Gallery), string(ref.Image), ref.Version.String(), u.o.Region)
		if errors.Is(err, gallery.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, d := range row.Disks {
			if disk := v.Disk(d.Disk); disk != nil {
				out = append(out, disk)
			}
		}
	}
	if len(names) == 0 || s.sample == "" {
		return out, nil
	}
	chosen, err := u.chooseBases(ctx, v, target, s)
	chosen = slices.DeleteFunc(chosen, func(d *gallery.Disk) bool { return slices.Contains(out, d) })
	return append(out, chosen...), err
}

// searchForStore returns the search for the bases that decide an upload's store. With one store, it needs no sample.
func (u *Uploads) searchForStore(v *state.View, domain gallery.Domain, sample string) baseSearch {
	if len(v.Stores(u.o.Region)) < 2 {
		sample = ""
	}
	return baseSearch{domain: domain, sample: sample}
}

// chooseBases returns the disks of similar versions, or of the group's newest snapshots. It includes only those that
// have a complete replica here and that the caller may read.
func (u *Uploads) chooseBases(ctx context.Context, v *state.View, target string, s baseSearch) (out []*gallery.Disk, failed error) {
	id, err := armid.ParseID(target)
	if err != nil {
		return nil, nil // the upload has no target
	}
	ctx, _ = audit.WithSources(ctx) // these bases are implied, so they are not logged as sources
	usable := func(id gallery.DiskID) bool {
		disk := v.Disk(id)
		if disk == nil || cmp.Or(s.domain, disk.Domain) != disk.Domain || u.replicaOf(v, id, s.store) == nil {
			return false
		}
		err := u.o.Rights.Disk(ctx, id)
		if !errors.Is(err, gallery.ErrNotFound) {
			failed = cmp.Or(failed, err)
		}
		return err == nil
	}
	versions := func(kind gallery.ArtifactKind) []*gallery.Disk {
		ref := versionOf(id, kind)
		choice := bases.Choice{State: v, Target: ref, Usable: func(row *gallery.ImageVersion, d gallery.VersionDisk) bool {
			sibling := v.Image(row.Ref.ImageRef) == v.Image(ref.ImageRef) // a revoked version is the best base of its fix
			return (sibling || v.Withheld(row.Ref, state.Owner) == nil) && usable(d.Disk)
		}}
		return bases.Disks(choice.ForUpload(ctx, bases.InStores{State: u.o.State, Repos: u.o.Repos}, sample.Parse(s.sample)))
	}

	switch id.Type() {
	case "Microsoft.Compute/snapshots", "Microsoft.Compute/disks", "Microsoft.Compute/images":
		for _, disk := range snapshots(v, gallery.GroupRef{Subscription: id.Subscription(), Group: gallery.GroupName(id.Group())}, id) {
			if len(out) < bases.Usual && usable(disk) {
				out = append(out, v.Disk(disk))
			}
		}
	case "Microsoft.Compute/galleries/images/versions":
		out = versions(gallery.ArtifactImage)
	case "Microsoft.Compute/galleries/applications/versions":
		out = versions(gallery.ArtifactApplication)
	}
	return out, failed
}

func versionOf(id armid.ID, kind gallery.ArtifactKind) gallery.VersionRef {
	names := id.Names()
	parent := gallery.GalleryRef{Subscription: id.Subscription(), Gallery: gallery.GalleryName(names[0])}
	number, _ := gallery.ParseVersion(names[2]) // without a number, the highest versions come first
	image := gallery.ImageRef{GalleryRef: parent, Image: gallery.ImageName(names[1]), Kind: kind}
	return gallery.VersionRef{ImageRef: image, Version: number}
}

// snapshots lists the disks of snapshots, newest first, and the uploads of deleted ones. Tools often delete a snapshot
// once they have made a version from it, and their next upload still resembles it.
func snapshots(v *state.View, group gallery.GroupRef, target armid.ID) []gallery.DiskID {
	made := map[gallery.DiskID]time.Time{}
	for _, u := range v.Uploads() {
		if id, err := armid.ParseID(u.Target); err == nil && u.Disk != "" && id.Parent().Equal(target.Parent()) {
			made[u.Disk] = u.Created
		}
	}
	for _, s := range v.Snapshots(group) {
		if s.Disk != "" {
			made[s.Disk] = s.Created
		}
	}
	return slices.SortedFunc(maps.Keys(made), func(a, b gallery.DiskID) int {
		return cmp.Or(made[b].Compare(made[a]), strings.Compare(string(a), string(b)))
	})
}

// replicaOf returns a disk's complete replica in the upload slot of one of this node's stores.
func (u *Uploads) replicaOf(v *state.View, d gallery.DiskID, store gallery.StoreID) *gallery.Replica {
	for _, r := range v.ReplicasOfDisk(d) {
		if r.Key.Region == u.o.Region && r.Whole() && r.Key.Slot == gallery.FirstSlot(gallery.ClassStandard) &&
			(store == "" || r.Store == store) && u.o.Repos.Has(r.Store) {
			return r
		}
	}
	return nil
}

// roots returns the bases that are in the upload's own repository.
func (u *Uploads) roots(v *state.View, bases []*gallery.Disk, in *gallery.Upload) []*gallery.Disk {
	return slices.DeleteFunc(slices.Clone(bases), func(d *gallery.Disk) bool {
		return d.Domain != in.Domain || u.replicaOf(v, d.ID, in.Store) == nil
	})
}
