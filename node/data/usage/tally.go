package usage

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"loggia/blobstore"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/transfer/repository"
)

const (
	// objectKinds are the letters of the keys that a lease can write.
	objectKinds = "gimpuv"
	// pageObjects is how many objects a bucket lists in one request.
	pageObjects = 1000
)

// location is the part of a repository's key that its objects' keys show.
type location struct {
	domain gallery.Domain
	slot   int
}

// amount counts objects.
type amount struct{ objects, bytes int64 }

// marks is what the cluster state says about changes to a repository's objects. Objects appear only under the epoch of
// a lease, and only garbage collection deletes them.
type marks struct {
	leases    []gallery.GrantedLease // the latest ones, oldest first
	truncated bool                   // leases lacks earlier ones
	open      []uint64               // leases that may still write
	deletions deletions
}

// deletions changes whenever garbage collection may have deleted objects.
type deletions struct {
	epoch, lease uint64
	condemned    bool
}

func (m marks) lastLease() uint64 {
	if len(m.leases) == 0 {
		return 0
	}
	return m.leases[len(m.leases)-1].Epoch
}

// writtenSince returns the epochs under which objects may have appeared since the earlier marks. It reports false if
// those are not known, or if objects may have been deleted.
func (m marks) writtenSince(earlier marks) ([]uint64, bool) {
	last := slices.IndexFunc(m.leases, func(l gallery.GrantedLease) bool { return l.Epoch == earlier.lastLease() })
	forgotten := last < 0 && (m.truncated || len(earlier.leases) > 0)
	if forgotten || m.deletions != earlier.deletions {
		return nil, false
	}
	epochs := slices.Clone(earlier.open)
	for _, l := range m.leases[last+1:] {
		epochs = append(epochs, l.Epoch)
	}
	return epochs, true
}

func (m marks) equal(other marks) bool {
	return m.lastLease() == other.lastLease() && m.deletions == other.deletions && slices.Equal(m.open, other.open)
}

// marksOf returns the marks of all repositories that the state knows in a store.
func marksOf(v *state.View, store gallery.StoreID) map[gallery.RepositoryKey]marks {
	open := map[gallery.RepositoryKey][]uint64{}
	keys := v.RepositoryKeys(store)
	for _, r := range v.ClaimedReplicas() {
		open[r.Repository()] = append(open[r.Repository()], r.Claim.Epoch)
	}
	for _, u := range v.Uploads() {
		if u.Store == store {
			keys = append(keys, u.Repository())
		}
		if u.State == gallery.UploadOpen {
			open[u.Repository()] = append(open[u.Repository()], u.Claim.Epoch)
		}
	}

	all := map[gallery.RepositoryKey]marks{}
	for _, k := range keys {
		row, history := v.Repository(k), v.LeaseHistory(k)
		m := marks{
			leases:    history.Leases,
			truncated: history.Since > 0,
			open:      slices.Clone(open[k]),
			deletions: deletions{epoch: row.Epoch, condemned: row.Condemned != nil},
		}
		if row.Claim != nil {
			m.open = append(m.open, row.Claim.Epoch)
		}
		if row.Claim != nil && !row.Checking {
			m.deletions.lease = row.Claim.Epoch
		}
		all[k] = m
	}
	return all
}

// tally is what the repositories of a store held when the state had certain marks. It is immutable.
type tally struct {
	generation uint64
	marks      map[gallery.RepositoryKey]marks
	amounts    map[location]map[uint64]amount // by epoch; also of repositories that the state lacks
	began      time.Time
	listedAll  time.Time // when the whole store was last listed
}

func (t *tally) bytes() (sum int64) {
	for _, epochs := range t.amounts {
		sum += total(epochs).bytes
	}
	return sum
}

func total(epochs map[uint64]amount) (sum amount) {
	for _, a := range epochs {
		sum = amount{sum.objects + a.objects, sum.bytes + a.bytes}
	}
	return sum
}

func (t *tally) hasOpenLeases() bool {
	for _, m := range t.marks {
		if len(m.open) > 0 {
			return true
		}
	}
	return false
}

// listAll fills t from a listing of the whole store.
func (t *tally) listAll(ctx context.Context, s blobstore.Store) error {
	t.listedAll = t.began
	t.amounts = map[location]map[uint64]amount{}
	return s.List(ctx, "", "", func(info blobstore.Info) error {
		domain, rest, _ := strings.Cut(info.Key, "/")
		slotText, _, _ := strings.Cut(rest, "/")
		slot, _ := strconv.Atoi(slotText) // Parse rejects the key if this fails
		keys, err := repository.NewKeys(domain, slot)
		if err != nil {
			return nil // the catalog, or not Loggia's
		}
		k := location{gallery.Domain(domain), slot}
		if t.amounts[k] == nil {
			t.amounts[k] = map[uint64]amount{}
		}
		count(t.amounts[k], keys, info)
		return nil
	})
}

func count(epochs map[uint64]amount, keys repository.Keys, info blobstore.Info) {
	if object, err := keys.Parse(info.Key); err == nil {
		a := epochs[object.Epoch]
		epochs[object.Epoch] = amount{a.objects + 1, a.bytes + info.Size}
	}
}

// listChanges fills t from an earlier tally, and lists only what may have changed since.
func (t *tally) listChanges(ctx context.Context, s blobstore.Store, earlier *tally) error {
	t.listedAll = earlier.listedAll
	t.amounts = maps.Clone(earlier.amounts)
	repositories := maps.Clone(earlier.marks) // includes those that have been removed
	maps.Copy(repositories, t.marks)
	for k := range repositories {
		written, known := t.marks[k].writtenSince(earlier.marks[k])
		if known && len(written) == 0 {
			continue
		}
		keys, err := repository.NewKeys(string(k.Domain), k.Slot)
		if err != nil {
			return err
		}
		at := location{k.Domain, k.Slot}

		prefixes := []string{keys.Prefix()}
		epochs := map[uint64]amount{}
		if known && int64(len(written)*len(objectKinds)*pageObjects) < total(earlier.amounts[at]).objects {
			prefixes = nil
			epochs = maps.Clone(earlier.amounts[at])
			for _, epoch := range written {
				delete(epochs, epoch)
				prefixes = append(prefixes, prefixesOf(keys, epoch)...)
			}
		}
		for _, prefix := range prefixes {
			err := s.List(ctx, prefix, "", func(info blobstore.Info) error {
				count(epochs, keys, info)
				return nil
			})
			if err != nil {
				return err
			}
		}
		t.amounts[at] = epochs
	}
	return nil
}

// prefixesOf returns the prefixes of all keys of an epoch.
func prefixesOf(keys repository.Keys, epoch uint64) (prefixes []string) {
	for _, kind := range []byte(objectKinds) {
		key := keys.Of(repository.Object{Kind: kind, Epoch: epoch})
		prefixes = append(prefixes, key[:strings.LastIndexByte(key, '/')+1])
	}
	return prefixes
}
