package upload

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/diskspace"
	"loggia/internal/feature"
	"loggia/node/raftclient"
)

// lowSpace is the free space below which a store is the last choice for an upload that has no base in it. The stored
// size is not known in advance, but a store that has refused a few concurrent packs has less than this left.
const lowSpace = 32 << 20

// chooseStore picks the store for an upload of size guest bytes. It prefers a store that holds a base, however little
// space that has left, because the upload may add almost nothing to it.
func (u *Uploads) chooseStore(v *state.View, bases []*gallery.Disk, size int64) (gallery.StoreID, error) {
	for _, d := range bases {
		if r := u.replicaOf(v, d.ID, ""); r != nil {
			if s := v.Store(r.Store); s == nil || s.State == gallery.StoreOK && !s.Draining {
				return r.Store, nil
			}
		}
	}

	stores := u.candidates(v)
	if len(stores) == 0 {
		return "", u.noStoreError(v)
	}
	best := slices.MinFunc(stores, func(a, b *gallery.Store) int { return u.compareStores(a, b, size) })
	if best.State != gallery.StoreOK {
		return "", &gallery.Error{
			Kind:     gallery.ErrUnavailable,
			Op:       "publish",
			Resource: best.Name,
			Message:  "the store is " + string(best.State) + ": " + best.Reason,
		}
	}
	return best.ID, nil
}

// candidates returns this node's stores that take uploads, whatever their state.
func (u *Uploads) candidates(v *state.View) []*gallery.Store {
	return slices.DeleteFunc(v.Stores(u.o.Region), func(s *gallery.Store) bool {
		return s.Class != gallery.ClassStandard || s.Draining || !u.o.Repos.Has(s.ID)
	})
}

// space returns what this node can still write to a store, which is nothing if it is not healthy.
func (u *Uploads) space(s *gallery.Store) gallery.Capacity {
	if s.State != gallery.StoreOK || u.o.Repos.Full(s.ID) {
		return gallery.Capacity{Total: 1}
	}
	return cmp.Or(u.o.Repos.Capacity(s.ID), s.Capacity)
}

func (u *Uploads) nearlyFull(s *gallery.Store, size int64) bool {
	return !u.space(s).Fits(min(max(size, 1), lowSpace))
}

// compareStores puts healthy stores first, then those that are not nearly full, then those that more nodes serve, and
// then those with more free space.
func (u *Uploads) compareStores(a, b *gallery.Store, size int64) int {
	grade := func(s *gallery.Store) int {
		switch {
		case s.State != gallery.StoreOK:
			return 2
		case u.nearlyFull(s, size):
			return 1
		}
		return -len(s.Nodes)
	}
	return cmp.Or(grade(a)-grade(b), cmp.Compare(u.space(b).Usable(), u.space(a).Usable()))
}

// planMove chooses another store for an upload whose store has refused a write, and reports whether there is one. The
// next Take moves the upload there. That store must have space for what the upload has received, and for the data of
// its base, which the client then has to send too.
func (u *Uploads) planMove(ctx context.Context, s *session) bool {
	if raftclient.ClusterVersion(u.o.State) < feature.StoreChoice {
		return false
	}
	s.reservation.mu.Lock()
	upload, stored := s.reservation.upload, s.reservation.received+s.reservation.base
	s.reservation.mu.Unlock()
	needed := diskspace.WithOverhead(max(min(stored, upload.Size), 1))
	stores := slices.DeleteFunc(u.candidates(u.o.State.View()), func(other *gallery.Store) bool {
		if other.ID == upload.Store || other.State != gallery.StoreOK {
			return true
		}
		u.o.Repos.PollCapacity(ctx, other.ID) // it may be on the file system that the upload has just filled
		return !u.space(other).Fits(needed)
	})
	if len(stores) == 0 {
		return false
	}
	best := slices.MinFunc(stores, func(a, b *gallery.Store) int { return u.compareStores(a, b, upload.Size) })
	u.mu.Lock()
	defer u.mu.Unlock()
	u.moves[upload.ID] = best.ID
	return true
}

// takeMove returns the store in which an upload continues, and forgets its planned move.
func (u *Uploads) takeMove(row *gallery.Upload) gallery.StoreID {
	u.mu.Lock()
	next := cmp.Or(u.moves[row.ID], row.Store)
	delete(u.moves, row.ID)
	u.mu.Unlock()
	if next != row.Store {
		u.o.Log.Info("moving an upload out of a full store", "upload", row.ID, "to", next)
	}
	return next
}

// noStoreError explains why none of this node's stores can take an upload.
func (u *Uploads) noStoreError(v *state.View) error {
	if v.Node(u.o.Self).IsWitness() {
		return &gallery.Error{Kind: gallery.ErrNotAllowed, Op: "publish",
			Message: "this node is a witness, which stores no images; use the address of a node with a store"}
	}
	var causes []string
	for name, fault := range u.o.Stores.Faults() {
		causes = append(causes, "store "+name+" is not in service: "+fault)
	}
	for _, s := range v.Stores(u.o.Region) {
		switch {
		case !u.o.Repos.Has(s.ID):
		case s.Class != gallery.ClassStandard:
			causes = append(causes, "store "+s.Name+" has class "+string(s.Class))
		case s.Draining:
			causes = append(causes, "store "+s.Name+" is draining")
		}
	}
	if len(causes) == 0 {
		causes = []string{"none is configured, or it was removed; add one with --store-path or under stores in the server's configuration"}
	}
	slices.Sort(causes)
	return &gallery.Error{
		Kind:    gallery.ErrUnavailable,
		Op:      "publish",
		Message: "this node has no usable standard store: " + strings.Join(causes, "; "),
	}
}
