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

// maxBases is how many versions or snapshots are a base where the client names none: a rebuild is like the
// newest one, an upgrade in place like the one that it began from.
const maxBases = 3

// bases finds the disks whose chunks need not come: those of the versions that the client names, and where it names none, of the newest ones beside the
// target. It may read all of them. What is not here is passed over: it only saves bytes.
func (u *Uploads) bases(ctx context.Context, v *state.View, names []string, target string) ([]*gallery.Disk, error) {
	if names == nil {
		return u.beside(ctx, v, target)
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
		row, err := u.o.Find(ctx, v, string(ref.Gallery), string(ref.Image), ref.Version.String(), u.o.Region)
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

// beside finds the disks of what lies beside the target, is whole here, and may be read by the caller: of the newest versions of the same image, or of the newest
// snapshots of the same group.
func (u *Uploads) beside(ctx context.Context, v *state.View, target string) ([]*gallery.Disk, error) {
	ctx, _ = audit.WithSources(ctx) // these bases are implied, so they are not logged as sources
	var out []*gallery.Disk
	found := 0
	for _, disks := range neighbours(v, target) {
		before := len(out)
		for _, id := range disks {
			disk := v.Disk(id)
			if disk == nil || slices.Contains(out, disk) || u.copyOf(v, id, "") == nil {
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

// neighbours lists the disks of the versions or snapshots beside the target, the newest first.
func neighbours(v *state.View, target string) [][]gallery.DiskID {
	id, err := armid.ParseID(target)
	if err != nil {
		return nil // it is for nothing in particular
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
	rows := v.Versions(gallery.ImageRef{GalleryRef: gallery.GalleryRef{Subscription: group.Subscription, Gallery: gallery.GalleryName(names[0])}, Image: gallery.ImageName(names[1]), Kind: kind})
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

// snapshots also lists what was uploaded for snapshots that are gone: who makes a version of one deletes it after that, and the next is like it all the same.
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

// place chooses the store that takes the upload: the one that holds a base, if it takes anything, else the one with most room.
func (u *Uploads) place(v *state.View, bases []*gallery.Disk, size int64) (gallery.StoreID, error) {
	for _, d := range bases {
		if r := u.copyOf(v, d.ID, ""); r != nil {
			if s := v.Store(r.Store); s == nil || s.State == gallery.StoreOK && !s.Draining {
				return r.Store, nil
			}
		}
	}
	var best *gallery.Store
	var why error
	for _, s := range v.Stores(u.o.Region) {
		if s.Class != gallery.ClassStandard || s.Draining || !u.o.Depot.Has(s.ID) {
			continue
		}
		if s.State != gallery.StoreOK {
			why = &gallery.Error{Kind: gallery.ErrUnavailable, Op: "publish", Resource: s.Name, Message: "the store is " + string(s.State) + ": " + s.Reason}
			continue
		}
		if best == nil || s.Capacity.Free > best.Capacity.Free {
			best = s
		}
	}
	if best != nil {
		return best.ID, nil
	}
	if why != nil {
		return "", why
	}
	return "", u.noStoreError(v)
}

// copyOf returns a whole copy of a disk in the slot where uploads land, in a store of this node.
func (u *Uploads) copyOf(v *state.View, d gallery.DiskID, store gallery.StoreID) *gallery.Replica {
	for _, r := range v.ReplicasOfDisk(d) {
		if r.Key.Region == u.o.Region && r.Whole() && r.Key.Slot == gallery.FirstSlot(gallery.ClassStandard) &&
			(store == "" || r.Store == store) && u.o.Depot.Has(r.Store) {
			return r
		}
	}
	return nil
}

// roots are the manifests of the bases that lie in the upload's own repository.
func (u *Uploads) roots(v *state.View, bases []*gallery.Disk, in *gallery.Upload) []*gallery.Disk {
	return slices.DeleteFunc(slices.Clone(bases), func(d *gallery.Disk) bool {
		return d.Domain != in.Domain || u.copyOf(v, d.ID, in.Store) == nil
	})
}
