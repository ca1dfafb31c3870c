package scrub

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/controller/controllertest"
	"loggia/node/data/stores"
	"loggia/node/nodetest"
	"loggia/transfer/chunk"
	"loggia/transfer/collect"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

const lease = controllertest.Lease

var node, disk, store = controllertest.Node, controllertest.Disk, controllertest.Store

type harness struct {
	*controllertest.Repository
	elsewhere map[chunk.ID][]byte // the chunks that region a has
	fetched   int                 // bytes
}

func newHarness(t *testing.T) *harness {
	return &harness{Repository: controllertest.NewRepository(t), elsewhere: map[chunk.ID][]byte{}}
}

// Gather implements Sources.
func (r *harness) Gather(_ context.Context, _ *gallery.Disk, _ gallery.RepositoryKey, ids []chunk.ID, use func(chunk.ID, []byte) error) error {
	for _, id := range ids {
		if data, ok := r.elsewhere[id]; ok {
			r.fetched += len(data)
			if err := use(id, data); err != nil {
				return err
			}
		}
	}
	return nil
}

// read returns the chunks of a disk that a node without a cache can read.
func (r *harness) read(ids []chunk.ID) map[chunk.ID][]byte {
	r.T.Helper()
	repos := stores.NewRepositoryCache(stores.CacheOptions{Cache: r.T.TempDir(), Pool: r.Reads, Decoder: r.Decoder})
	repos.Add(r.Key.Store, r.Faults)
	defer repos.Close()
	out := map[chunk.ID][]byte{}
	l, err := repos.Open(r.T.Context(), r.Row())
	if err != nil {
		return out
	}
	defer l.Release()
	for _, id := range ids {
		if data, err := l.Node(r.T.Context(), id); err == nil {
			out[id] = data
		}
	}
	return out
}

// wantHealthy checks that a replica is shown as healthy, and that all of its chunks can be read.
func (r *harness) wantHealthy(n int) {
	r.T.Helper()
	if p := r.Replica(n); !p.Whole() || p.Damaged() {
		r.T.Fatalf("replica %d is %s %s", n, p.State, p.Reason)
	}
	ids, read := r.chunks(n), 0
	for got := r.read(ids); read < len(ids) && got[ids[read]] != nil; {
		read++
	}
	if read < len(ids) {
		r.T.Fatalf("replica %d: chunk %d of %d is unreadable", n, read, len(ids))
	}
}

func (r *harness) wantDamaged(n int) {
	r.T.Helper()
	if p := r.Replica(n); !p.Whole() || !p.Damaged() {
		r.T.Fatalf("replica %d is %s %s, want complete and damaged", n, p.State, p.Reason)
	}
}

// hide removes objects from the store, and returns a function that puts them back.
func (r *harness) hide(keys ...string) (restore func()) {
	saved := map[string][]byte{}
	for _, key := range keys {
		saved[key] = r.get(key)
		r.drop(key)
	}
	return func() {
		for key, b := range saved {
			r.put(key, b)
		}
	}
}

func (r *harness) get(key string) []byte {
	r.T.Helper()
	body, err := r.Faults.Get(r.T.Context(), key, 0, -1)
	r.Must(err)
	defer body.Close()
	b, err := io.ReadAll(body)
	r.Must(err)
	return b
}

// dropCache makes the node forget its copies of the index segments.
func (r *harness) dropCache() {
	repo, err := r.Repos.Repository(r.Key)
	r.Must(err)
	r.Must(repo.Prune(nil))
	r.Repos.Remove(r.Key.Store)
	r.Repos.Add(r.Key.Store, r.Faults)
}

// checker returns the scrub controller of node n, which runs daily and verifies everything within 10 days.
func (r *harness) checker(n int) *Checker {
	return New(Options{Self: node(n), Region: "b", State: r.Machine, Reports: r, Claims: r.Claims(n),
		Reads: nodetest.Barrier(func(context.Context) error { return r.Fail }), Repos: r.Repos, Sources: r, Pool: r.Packs, Encoder: r.Encoder, TempDir: r.T.TempDir(),
		Period: 10 * day, Quick: day, Repair: true, Clock: nodetest.Clock(r.Clock), Log: slog.New(slog.DiscardHandler)})
}

// publish stores a disk in region b. With hasOtherReplica, region a has a completed replica too.
func (r *harness) publish(n int, d servetest.Disk, hasOtherReplica bool, bases ...chunk.ID) {
	r.T.Helper()
	r.Publish(n, d, bases...)
	if hasOtherReplica {
		r.Do(&command.VersionPut{Version: controllertest.Version(n, "b", "a")})
		r.copied(n)
		maps.Copy(r.elsewhere, r.read(r.chunks(n)))
	}
}

// copied completes a replica of a disk in region a.
func (r *harness) copied(n int) {
	r.T.Helper()
	k := gallery.ReplicaKey{Disk: disk(n), Region: "a", Slot: 1}
	c := r.Do(&command.ReplicaClaim{Replica: k, Node: node(100), Lease: lease}).Value.(*command.ReplicaGranted)
	r.Do(&command.ReplicaComplete{Replica: k, Epoch: c.Replica.Claim.Epoch, RepositoryEpoch: c.RepositoryEpoch, Root: r.Disks[n].Root, Table: r.Disks[n].Table})
}

const day = 24 * time.Hour

// check runs a scrub as an operator would.
func (r *harness) check(c *Checker, q v1.CheckRequest) (found map[string]int, repaired int, err error) {
	r.T.Helper()
	found = map[string]int{}
	err = c.Check(r.T.Context(), "b", q, func(e v1.CheckEvent) error {
		if e.Finding != nil {
			found[e.Finding.Kind]++
		}
		if e.Type == "repaired" {
			repaired++
		}
		return nil
	})
	return found, repaired, err
}

// keys returns the repository's keys of one kind.
func (r *harness) keys(kind string) (out []string) {
	r.T.Helper()
	out, _ = r.Objects(kind)
	if len(out) == 0 {
		r.T.Fatalf("no object %s", kind)
	}
	return out
}

func (r *harness) drop(key string) { r.Must(r.Faults.Delete(context.Background(), key)) }

func (r *harness) put(key string, b []byte) { r.Must(r.Faults.Put(context.Background(), key, b)) }

// condemn commits a pending deletion list with one nonexistent key, and returns the list's own key.
func (r *harness) condemn() string {
	r.T.Helper()
	claim := r.Do(&command.RepositoryClaim{Repository: r.Key, Node: node(2), Lease: lease}).Value.(*gallery.Repository).Claim.Epoch
	list := collect.NewList([]string{strings.TrimPrefix(r.Repo.Keys.Pack(pack.Data, 1, digest.Of([]byte("gone"))), r.Repo.Keys.Prefix())}).Encode()
	r.Do(&command.RepositoryCondemn{Repository: r.Key, Epoch: r.Row().Epoch, Claim: claim, List: digest.Of(list), Marked: r.Entries(), Began: r.Entries()})
	r.Do(&command.RepositoryRelease{Repository: r.Key, Claim: claim})
	key := r.Repo.Keys.Condemned(claim, digest.Of(list))
	r.put(key, list)
	return key
}

func (r *harness) has(key string) bool {
	_, err := r.Faults.Stat(context.Background(), key)
	return err == nil
}

// listed reports whether a live segment lists a pack.
func (r *harness) listed(key string) bool {
	r.T.Helper()
	v, err := r.Repo.Open(context.Background(), stores.Refs(r.Row().Segments))
	r.Must(err)
	defer v.Close()
	found := false
	r.Must(packsOf(v, func(k string) { found = found || k == key }))
	return found
}

// chunks returns the ids of a disk's chunks and tree nodes.
func (r *harness) chunks(n int) (out []chunk.ID) {
	r.T.Helper()
	l, err := r.Repos.Open(context.Background(), r.Row())
	r.Must(err)
	defer l.Release()
	walk := repository.Walk{Holder: l.View, Found: func(id chunk.ID, _ index.Location) error {
		out = append(out, id)
		return nil
	}}
	walk.Lacks = func(chunk.ID, pack.Kind) error { return nil }
	gaps, err := walk.Run(context.Background(), r.Disks[n].Root, r.Disks[n].Table)
	if r.Must(err); !gaps.Whole() {
		r.T.Fatal("a tree cannot be read")
	}
	return out
}

// missing returns how many of the chunks a new replica would have to download.
func (r *harness) missing(ids []chunk.ID) int {
	r.T.Helper()
	l, err := r.Repos.Open(context.Background(), r.Row())
	r.Must(err)
	defer l.Release()
	gone, err := l.Sound.Missing(ids)
	r.Must(err)
	return len(gone)
}

func wantKind(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}
