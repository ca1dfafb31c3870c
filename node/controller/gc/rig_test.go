package gc

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/controller/schedule"
	"loggia/node/data/stores"
	"loggia/testing/harness/faults"
	"loggia/transfer/intake"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

const (
	tenant  = gallery.TenantID("aaaaaaaa-0000-4000-8000-000000000001")
	sub     = gallery.SubscriptionID("bbbbbbbb-0000-4000-8000-000000000001")
	cluster = gallery.ClusterID("cccccccc-0000-4000-8000-000000000001")
	home    = gallery.StoreID("00000051-0000-4000-8000-000000000001")
	self    = gallery.NodeID("00000052-0000-4000-8000-000000000001")
	lease   = time.Minute
	grace   = time.Hour
)

// rig is a real machine, and a real repository in a store in memory: that of the only node of the only region.
type rig struct {
	*servetest.Region
	*Loop
	t     *testing.T
	m     *machine.Machine
	index uint64
	now   time.Time
	store *faults.Store
	key   gallery.RepositoryKey
	disks map[int]held
	log   strings.Builder              // of the loop
	seen  func(command.Command)        // what is reported, before it is applied
	heard func(command.Command, error) // and its answer
}

type held struct {
	intake.Result
	bytes servetest.Disk
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, m: machine.New(), now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), disks: map[int]held{}, store: faults.New(memory.New(time.Now, 0)),
		key:  gallery.RepositoryKey{Store: home, Slot: 1, Domain: gallery.DomainOf(tenant)},
		seen: func(command.Command) {}, heard: func(command.Command, error) {}}
	r.Region = servetest.In(t, r.store, string(r.key.Domain), r.key.Slot)
	stores := stores.NewDepot(stores.DepotOptions{Cache: t.TempDir(), Pool: r.Reads, Decoder: r.Decoder})
	stores.Add(home, r.store)
	t.Cleanup(func() { r.must(stores.Close()) })
	r.do(&command.ClusterInit{Cluster: gallery.Cluster{ID: cluster, Tenant: tenant, Subscription: sub, Generation: 1, Version: command.CurrentVersion}})
	r.do(&command.NodeJoin{Node: gallery.Node{ID: self, Region: "a", Address: "127.0.0.1:1", Seat: gallery.SeatVoter}, Hash: digest.Of(nil)})
	r.do(&command.StorePut{Store: gallery.Store{ID: home, Region: "a", Name: "main", Class: gallery.ClassStandard, Kind: gallery.KindFilesystem}})
	r.must(repository.WriteIdentity(t.Context(), r.store, repository.Identity{Cluster: string(cluster), Generation: 1, Region: "a", Store: string(home)}))
	ref := gallery.GalleryRef{Subscription: sub, Gallery: "g"}
	r.do(&command.GalleryPut{Gallery: gallery.Gallery{Ref: ref, Tenant: tenant, ResourceGroup: gallery.DefaultGroup, Location: "a"}})
	r.do(&command.ImagePut{Image: gallery.Image{Ref: gallery.ImageRef{GalleryRef: ref, Image: "i"}, ResourceGroup: gallery.DefaultGroup, Location: "a", OSType: gallery.OSLinux,
		OSState: gallery.StateGeneralized, HyperVGeneration: gallery.GenerationV2, Architecture: gallery.ArchX64, Identifier: gallery.Identifier{Publisher: "p", Offer: "o", SKU: "s"}}})
	r.Loop = New(Options{Self: self, Region: "a", Watched: r.m.Watched, State: r.m.View, Reports: r, Settle: func(context.Context) error { return nil },
		Claims: &schedule.Claims{Self: self, Lease: lease, Reports: r, Version: func() uint32 { return r.m.View().Cluster().Version }},
		Depot:  stores, Pool: r.Packs, Encoder: r.Encoder, TempDir: t.TempDir(), Period: 6 * time.Hour, Grace: grace,
		Now: func() time.Time { return r.now }, Log: slog.New(slog.DiscardHandler)})
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// Report implements turns.Reporter.
func (r *rig) Report(ctx context.Context, c command.Command) (command.Result, error) {
	r.seen(c)
	if err := ctx.Err(); err != nil {
		return command.Result{}, err
	}
	b, err := command.Encode(command.Header{Time: r.now}, c)
	if err != nil {
		return command.Result{}, err
	}
	r.index++
	res, ok := r.m.Apply(r.index, 1, b).(command.Result)
	if !ok {
		return res, fmt.Errorf("entry %d is fatal", r.index)
	}
	r.heard(c, res.Failure())
	return res, res.Failure()
}

func (r *rig) do(c command.Command) command.Result {
	r.t.Helper()
	res, err := r.Report(r.t.Context(), c)
	if err != nil {
		r.t.Fatalf("%s: %v", c.Kind(), err)
	}
	return res
}

func (r *rig) version(n int) gallery.VersionRef {
	return gallery.VersionRef{ImageRef: gallery.ImageRef{GalleryRef: gallery.GalleryRef{Subscription: sub, Gallery: "g"}, Image: "i"}, Version: gallery.Version{Patch: uint32(n)}}
}

// publish makes version n of a disk, which takes what it can from the bases.
func (r *rig) publish(n int, d servetest.Disk, bases ...digest.Digest) {
	r.t.Helper()
	up := gallery.UploadID(fmt.Sprintf("00000054-0000-4000-8000-%012x", n))
	disk := gallery.DiskID(fmt.Sprintf("00000053-0000-4000-8000-%012x", n))
	g := r.do(&command.UploadOpen{ID: up, Domain: r.key.Domain, Region: "a", Store: home, Node: self, Content: gallery.ContentDisk,
		Size: d.Size(), Lease: lease, Life: time.Hour}).Value.(*command.UploadGranted)
	r.Epoch, r.Live = g.Upload.Claim.Epoch-1, stores.Refs(r.row().Segments)
	res := r.Publish(d, servetest.Params(), bases...)
	r.disks[n] = held{res, d}
	r.do(&command.UploadComplete{ID: up, Epoch: g.Upload.Claim.Epoch, RepositoryEpoch: g.RepositoryEpoch, Disk: disk, Root: res.Root, Table: res.Table, Data: 1, Stored: 1,
		Add: stores.Segments(res.Index.Add), Remove: res.Index.Remove})
	r.do(&command.VersionPut{Version: gallery.ImageVersion{Ref: r.version(n), ResourceGroup: gallery.DefaultGroup, Location: "a",
		Disks: []gallery.VersionDisk{{LUN: gallery.LUNOS, Disk: disk}}, Publishing: gallery.PublishingProfile{TargetRegions: []gallery.TargetRegion{{Region: "a"}}}}})
}

// remove deletes version n.
func (r *rig) remove(n int) {
	r.t.Helper()
	r.do(&command.VersionDelete{Ref: r.version(n)})
	delete(r.disks, n)
}

func (r *rig) row() *gallery.Repository { return r.m.View().Repository(r.key) }

// step does the next step for the repository, once the grace time is over where one runs.
func (r *rig) step() {
	r.t.Helper()
	if r.row().Condemned != nil {
		r.now = r.now.Add(grace)
	}
	r.must(r.turn(r.t.Context(), r.key, slog.New(slog.NewTextHandler(io.MultiWriter(&r.log, r.t.Output()), nil))))
}

// check reads every disk back as the log knows it.
func (r *rig) check() {
	r.t.Helper()
	r.Live = stores.Refs(r.row().Segments)
	for _, d := range r.disks {
		r.Check(d.Result, d.bytes)
	}
}

// stored is the objects of a kind in the repository, and their bytes.
func (r *rig) stored(kind string) (keys []string, bytes int64) {
	r.t.Helper()
	r.must(r.store.List(context.Background(), r.Repo.Keys.Prefix()+kind, "", func(i blobstore.Info) error {
		keys = append(keys, i.Key)
		bytes += i.Size
		return nil
	}))
	return keys, bytes
}

// freed holds that the last collection is done, and that none of these packs is left.
func (r *rig) freed(packs []string) {
	r.t.Helper()
	left, _ := r.stored("p/")
	left = slices.DeleteFunc(left, func(key string) bool { return !slices.Contains(packs, key) })
	if last := r.row().Last; last.State != gallery.CollectionDone || len(packs) == 0 || len(left) > 0 {
		r.t.Errorf("%d of %d packs are left, %+v", len(left), len(packs), last)
	}
}

// flip changes a byte of an object.
func (r *rig) flip(key string) {
	r.t.Helper()
	body, err := r.store.Get(context.Background(), key, 0, -1)
	r.must(err)
	defer body.Close()
	b, err := io.ReadAll(body)
	r.must(err)
	b[100] ^= 1
	r.must(r.store.Put(context.Background(), key, b))
}
