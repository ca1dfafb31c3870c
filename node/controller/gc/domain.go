package gc

import (
	"context"
	"fmt"
	"slices"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/collect"
	"loggia/transfer/repository"
)

// Trees finds tree nodes in all stores of a domain. *download.Reader implements it.
type Trees interface {
	// FindNode returns a verified node, or repository.ErrMissing if every source has answered that it lacks the node.
	FindNode(ctx context.Context, disk *gallery.Disk, id chunk.ID) ([]byte, error)
}

// foreignDisks returns the disks that have no replica in the repository k, but belong to its domain and may need chunks
// from it. sought are those with a damaged replica elsewhere, and doubtful those without any replica that is known to
// exist. They become collect.State.Sought and collect.State.Doubtful.
func foreignDisks(v *state.View, k gallery.RepositoryKey) (sought, doubtful []collect.Disk) {
	confirmed := func(r *gallery.Replica) bool { return r.Whole() && !v.Repository(r.Repository()).Unsure }
	for _, d := range v.Disks() {
		if d.Domain != k.Domain {
			continue
		}
		replicas := v.ReplicasOfDisk(d.ID)
		damaged := slices.ContainsFunc(replicas, (*gallery.Replica).Damaged)
		if !damaged && slices.ContainsFunc(replicas, confirmed) || v.RepositoryHolds(k, d.ID) {
			continue
		}
		names := v.DiskNames([]gallery.DiskID{d.ID})
		if len(names) == 0 {
			continue
		}
		disk := collect.Disk{Name: names[0], Root: d.Root, Table: d.Table}
		if damaged {
			sought = append(sought, disk)
		} else {
			doubtful = append(doubtful, disk)
		}
	}
	return sought, doubtful
}

// Node implements collect.NodeSource.
func (j *job) Node(ctx context.Context, d collect.Disk, id chunk.ID) ([]byte, error) {
	v := j.o.State.View()
	for disk := range v.DisksWithContent(j.key.Domain, d.Root) {
		node, err := j.o.Trees.FindNode(ctx, disk, id)
		if err == nil {
			return node, nil
		}
		if down := unreadableHolder(v, j.key.Domain, d.Root); down != nil {
			return nil, fmt.Errorf("store %s is out of service", down.Path())
		}
		return nil, err
	}
	return nil, fmt.Errorf("%w: the disk was deleted", repository.ErrMissing)
}

// unreadableHolder returns a store that holds a disk with the given root but cannot be read now, or nil. The nodes that
// serve such a store report its data as missing, so their responses do not prove that the data is lost.
func unreadableHolder(v *state.View, domain gallery.Domain, root digest.Digest) *gallery.Store {
	var holders []gallery.StoreID
	for disk := range v.DisksWithContent(domain, root) {
		for _, r := range v.ReplicasOfDisk(disk.ID) {
			if r.Whole() || r.Remains() {
				holders = append(holders, r.Store)
			}
		}
		for _, t := range v.KeptCopiesOfDisk(disk.ID) {
			holders = append(holders, t.Repository.Store)
		}
	}
	for _, id := range holders {
		if store := v.Store(id); !store.Readable() {
			return store
		}
	}
	return nil
}
