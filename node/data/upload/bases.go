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
	"loggia/fsm/state"
	"loggia/gallery"
)

// maxBases is how many versions or snapshots serve as bases if the client names none. One is not enough: a rebuild
// resembles the newest version, but an in-place upgrade resembles the version that it started from.
const maxBases = 3

// bases returns the disks whose chunks the client need not send. These are the disks of the versions that it names, or
// else those of the target's newest siblings. The caller must be allowed to read them. A base without a local replica
// is skipped, since bases only save bytes.
func (u *Uploads) bases(ctx context.Context, v *state.View, names []string, target string) ([]*gallery.Disk, error) {
	if names == nil {
		return u.siblingBases(ctx, v, target)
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
	return out, nil
}

// siblingBases returns the disks of the image's newest versions, or of the group's newest snapshots. It includes only
// those that have a complete replica here and that the caller may read.
func (u *Uploads) siblingBases(ctx context.Context, v *state.View, target string) ([]*gallery.Disk, error) {
	ctx, _ = audit.WithSources(ctx) // these bases are implied, so they are not logged as sources
	var out []*gallery.Disk
	found := 0
	for _, disks := range siblings(v, target) {
		before := len(out)
		for _, id := range disks {
			disk := v.Disk(id)
			if disk == nil || slices.Contains(out, disk) || u.replicaOf(v, id, "") == nil {
				continue
			}
			err := u.o.Rights.Disk(ctx, id)
			if err == nil {
				out = append(out, disk)
			} else if !errors.Is(err, gallery.ErrNotFound) {
				return nil, err
			}
		}
		if len(out) > before {
			found++
		}
		if found == maxBases {
			break
		}
	}
	return out, nil
}

// siblings lists the disks of the target's sibling versions or snapshots, newest first.
func siblings(v *state.View, target string) [][]gallery.DiskID {
	id, err := armid.ParseID(target)
	if err != nil {
		return nil // the upload has no target
	}
	group := gallery.GroupRef{Subscription: id.Subscription(), Group: gallery.GroupName(id.Group())}
	switch names := id.Names(); id.Type() {
	case "Microsoft.Compute/snapshots", "Microsoft.Compute/disks", "Microsoft.Compute/images":
		return snapshots(v, group, id)
	case "Microsoft.Compute/galleries/images/versions":
		return versions(v, group, names, gallery.ArtifactImage)
	case "Microsoft.Compute/galleries/applications/versions":
		return versions(v, group, names, gallery.ArtifactApplication)
	}
	return nil
}

func versions(v *state.View, group gallery.GroupRef, names []string, kind gallery.ArtifactKind) [][]gallery.DiskID {
	parent := gallery.GalleryRef{Subscription: group.Subscription, Gallery: gallery.GalleryName(names[0])}
	rows := v.Versions(gallery.ImageRef{GalleryRef: parent, Image: gallery.ImageName(names[1]), Kind: kind})
	var out [][]gallery.DiskID
	for _, row := range slices.Backward(rows) {
		var disks []gallery.DiskID
		for _, d := range row.Disks {
			disks = append(disks, d.Disk)
		}
		out = append(out, disks)
	}
	return out
}

// snapshots also lists the uploads of deleted snapshots. Tools often delete a snapshot once they have made a version
// from it, and their next upload still resembles it.
func snapshots(v *state.View, group gallery.GroupRef, target armid.ID) [][]gallery.DiskID {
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
	newest := slices.SortedFunc(maps.Keys(made), func(a, b gallery.DiskID) int {
		return cmp.Or(made[b].Compare(made[a]), strings.Compare(string(a), string(b)))
	})
	var out [][]gallery.DiskID
	for _, d := range newest {
		out = append(out, []gallery.DiskID{d})
	}
	return out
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
