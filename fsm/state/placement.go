package state

import "loggia/gallery"

// PauseOf returns the pause that holds an incomplete replica back: its own, or else its region's. It is nil if there is none.
func (v *View) PauseOf(r *gallery.Replica) *gallery.Pause {
	if r.Paused != nil || r.Whole() {
		return r.Paused
	}
	if region := v.Region(r.Key.Region); region != nil {
		return region.Paused
	}
	return nil
}

// relatedVersions is how many of an image's highest versions RelatedStore examines.
const relatedVersions = 32

// RelatedStore returns the store in which a replica can probably share data: the one that has, or is receiving, the same
// slot of another disk of its image. It is empty if there is none. Apply depends on the result.
func (v *View) RelatedStore(k gallery.ReplicaKey) gallery.StoreID {
	for user := range v.iterate(versions.name, "disk", key(k.Disk), false) {
		return storeOfImage(v, user.(*gallery.ImageVersion).Ref.ImageRef, k)
	}
	return ""
}

func storeOfImage(v *View, image gallery.ImageRef, k gallery.ReplicaKey) gallery.StoreID {
	examined := 0
	for row := range v.iterate(versions.name, "id", imageKey(image), true) {
		for _, d := range row.(*gallery.ImageVersion).Disks {
			other := gallery.ReplicaKey{Disk: d.Disk, Region: k.Region, Slot: k.Slot}
			for _, r := range []*gallery.Replica{v.Replica(other.Move()), v.Replica(other)} {
				if other != k && r != nil && r.Store != "" {
					return r.Store
				}
			}
		}
		examined++
		if examined == relatedVersions {
			break
		}
	}
	return ""
}
