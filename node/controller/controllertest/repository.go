package controllertest

import (
	"io"
	"testing"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/controller/schedule"
	"loggia/node/data/stores"
	"loggia/testing/harness/faults"
	"loggia/transfer/chunk"
	"loggia/transfer/intake"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// Repository is a Cluster with two nodes in region b, whose store is in memory and has a real repository.
type Repository struct {
	*Cluster
	*servetest.Region
	Now    time.Time // the clock, which only the test moves
	Key    gallery.RepositoryKey
	Faults *faults.Store
	Repos  *stores.RepositoryCache
	Disks  map[int]PublishedDisk
}

// PublishedDisk is a disk in the repository and its content.
type PublishedDisk struct {
	intake.Result
	Content servetest.Disk
}

func NewRepository(t *testing.T) *Repository {
	r := &Repository{
		Now:    time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC),
		Disks:  map[int]PublishedDisk{},
		Key:    gallery.RepositoryKey{Store: Store(2), Slot: 1, Domain: gallery.DomainOf(Tenant)},
		Faults: faults.New(memory.New(time.Now, 0)),
	}
	r.Cluster = NewCluster(t, func() time.Time { return r.Now }, 2, command.CurrentVersion)
	r.Region = servetest.In(t, r.Faults, string(r.Key.Domain), r.Key.Slot)
	r.Repos = stores.NewRepositoryCache(stores.CacheOptions{Cache: t.TempDir(), Pool: r.Reads, Decoder: r.Decoder})
	r.Repos.Add(r.Key.Store, r.Faults)
	t.Cleanup(func() { r.Must(r.Repos.Close()) })
	r.writeIdentity(1)
	return r
}

func (r *Repository) writeIdentity(generation uint64) {
	r.Must(repository.WriteIdentity(r.T.Context(), r.Faults,
		repository.Identity{Cluster: string(ClusterID), Generation: generation, Region: "b", Store: string(r.Key.Store)}))
}

// Recover starts the next generation of the cluster and its store, as a restore does.
func (r *Repository) Recover() {
	r.Do(&command.ClusterSetGeneration{Generation: 2})
	r.writeIdentity(2)
}

func (r *Repository) Claims(n int) *schedule.Claims {
	return &schedule.Claims{Self: Node(n), Lease: Lease, Reports: r, State: r.Machine}
}

// Row returns the repository's row in the cluster state.
func (r *Repository) Row() *gallery.Repository { return r.Machine.View().Repository(r.Key) }

// Publish stores d in region b as the disk of version n. It is deduplicated against the disks with the roots bases.
func (r *Repository) Publish(n int, d servetest.Disk, bases ...chunk.ID) {
	r.T.Helper()
	g := r.OpenUpload("b", d.Size())
	row := r.Row()
	r.Epoch, r.Live = g.Upload.Claim.Epoch-1, stores.Refs(row.Segments)
	if row.Checked != nil {
		r.Damaged = row.Checked.Damaged
	}
	res := r.Region.Publish(d, servetest.Params(), bases...)
	r.Disks[n] = PublishedDisk{res, d}
	done := Completion(g, Disk(n), res.Root)
	done.Table = res.Table
	done.Add = stores.Segments(res.Index.Add)
	done.Remove = res.Index.Remove
	r.Do(done)
	r.Do(&command.VersionPut{Version: Version(n, "b")})
}

// Remove deletes version n.
func (r *Repository) Remove(n int) {
	r.T.Helper()
	r.Do(&command.VersionDelete{Ref: Version(n).Ref})
	delete(r.Disks, n)
}

// Objects returns the keys and the total size of the repository's objects with a prefix such as "p/".
func (r *Repository) Objects(prefix string) (keys []string, size int64) {
	r.T.Helper()
	r.Must(r.Faults.List(r.T.Context(), r.Repo.Keys.Prefix()+prefix, "", func(i blobstore.Info) error {
		keys = append(keys, i.Key)
		size = size + i.Size
		return nil
	}))
	return keys, size
}

// Flip corrupts one byte of an object.
func (r *Repository) Flip(key string) {
	r.T.Helper()
	body, err := r.Faults.Get(r.T.Context(), key, 0, -1)
	r.Must(err)
	defer body.Close()
	b, err := io.ReadAll(body)
	r.Must(err)
	b[100] ^= 1
	r.Must(r.Faults.Put(r.T.Context(), key, b))
}
