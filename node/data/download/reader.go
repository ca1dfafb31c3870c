// Package download serves the manifests, frames and files of this region's replicas to clients and other nodes.
package download

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"

	"loggia/api/chunks"
	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/internal/budget"
	"loggia/internal/tally"
	"loggia/node/data/deltas"
	"loggia/node/data/diskcache"
	"loggia/node/data/stores"
	"loggia/node/raftclient"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/replicate"
	"loggia/transfer/repository"
	"loggia/transfer/serve"
	"loggia/transfer/wire"
)

// Versions resolves a version that the caller may download. *service.Galleries implements it.
type Versions interface {
	Find(ctx context.Context, v *state.View, g, i, number string, region gallery.RegionName) (*gallery.ImageVersion, error)
}

// Rights checks the permissions of the context's caller. access.Rights implements it.
type Rights interface {
	Allowed(ctx context.Context, action, scope, named string) error
	Read(ctx context.Context, g, i, number string) error
	SASCreatorAllowed(*gallery.Snapshot, gallery.AccessID) bool
	// All reports whether the caller may read everything in a domain. Other callers get no frame with a chunk that is
	// not in the requested disk. A frame can hold chunks of related versions, and after compaction those of any
	// version.
	All(ctx context.Context, d gallery.Domain) bool
}

// Fallbacks lists the sources for chunks that a replica cannot supply, best first. *replication.Finder implements it.
type Fallbacks interface {
	Holders(v *state.View, disk *gallery.Disk, but gallery.ReplicaKey) []replicate.Source
	// Repairers returns the other nodes that store anything in the disk's domain.
	Repairers(v *state.View, disk *gallery.Disk) []replicate.Source
}

type Options struct {
	Self      gallery.NodeID
	Region    gallery.RegionName
	State     raftclient.State
	Reads     raftclient.ReadBarrier
	Rights    Rights
	Versions  Versions
	Stores    *stores.Manager
	Repos     *stores.RepositoryCache
	Damage    *stores.DamageQueue
	Fallbacks Fallbacks
	Seeds     *Seeds         // replicas that are still being written
	Deltas    *deltas.Engine // nil: none are sent
	Serve     serve.Options
	Limits    budget.Node
	DiskCache *diskcache.Cache // may be nil
}

// maxSending limits the concurrent responses to other nodes. All requesting regions share this limit. Each response
// uses a few MiB of the buffer pool.
const maxSending = 24

// busyRetryAfter is how long a node that got no slot should wait before it retries.
const busyRetryAfter = 300 * time.Millisecond

// Reader reads the replicas of this node's region. It is safe for concurrent use.
type Reader struct {
	o         Options
	sending   *admission.Limiter
	fallbacks chan struct{} // semaphore
	decoding  chan struct{} // semaphore

	balancer   *balancer
	cache      *frameCache
	stats      *readStats
	nodeReads  singleflight.Group
	remote     *remoteIndex
	batchSlots *admission.Limiter // held while a batch or block is read from a store, and never while it is sent
	deltaSlots *admission.Limiter // held while a delta is in memory
	requests   atomic.Int64       // client requests for frames in progress

	tenantRequests, diskRequests tally.Counts // of pulls
	heldBatches                  tally.Counts // in memory, by tenant

	background context.Context // of fetches from other replicas
	stop       context.CancelFunc

	failedFallbacks sync.Map // disk ids; see fallbackPause

	directories packFilters // of unindexed packs, for repairs
}

func New(o Options) *Reader {
	slots := int64(1)
	if o.Serve.Pool != nil {
		slots = max(slots, o.Serve.Pool.Budget()/slotBytes)
	}
	r := &Reader{
		o:          o,
		sending:    admission.New(admission.Options{Capacity: maxSending, Headroom: true}),
		fallbacks:  make(chan struct{}, maxFallbacks),
		decoding:   make(chan struct{}, max(minDecoding, o.Limits.CodecWorkers)),
		cache:      newFrameCache(o.Limits.ReadCache, o.DiskCache),
		remote:     newRemoteIndex(o.Limits.RemoteChunks, o.Limits.ReadCache+o.DiskCache.Size()),
		stats:      newReadStats(),
		batchSlots: admission.New(admission.Options{Capacity: slots}),
		deltaSlots: admission.New(admission.Options{Capacity: slots, Headroom: true, StallTimeout: admission.StallTimeout}),
	}
	r.balancer = &balancer{repos: o.Repos, stores: map[gallery.StoreID]*storeLoad{}}
	r.background, r.stop = context.WithCancel(context.Background())
	return r
}

// Close ends the fetches from other replicas and waits for them.
func (r *Reader) Close(ctx context.Context) error {
	r.stop()
	for range maxFallbacks {
		select {
		case r.fallbacks <- struct{}{}:
			defer func() { <-r.fallbacks }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// Tree implements chunks.Disks.
func (r *Reader) Tree(ctx context.Context, d chunks.Version, part chunks.TreePart, w *wire.Writer) error {
	local, err := r.open(ctx, d)
	if err != nil {
		return err
	}
	switch root := local.disk.Root; {
	case part.Spans != nil:
		err = serve.Leaves(ctx, local, root, part.Spans, w)
	case part.OutlineAbove > 0:
		err = serve.Outline(ctx, local, root, part.OutlineAbove, w)
	default:
		err = serve.Tree(ctx, local, root, w)
	}
	if errors.Is(err, manifest.ErrNoLeaf) {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "spans", Err: err}
	}
	return damaged(err)
}

// Frames implements chunks.Disks.
func (r *Reader) Frames(ctx context.Context, d chunks.Version, asks []chunks.Ask, unchecked bool, w *wire.Writer) error {
	local, err := r.open(ctx, d)
	if err != nil {
		return err
	}
	ids, may, err := local.wanted(ctx, asks)
	if err != nil {
		return err
	}
	o := r.o.Serve
	o.Unchecked = unchecked
	if !r.o.Rights.All(ctx, local.disk.Domain) {
		o.Whole = serve.OnlyThose(may)
	}
	return damaged(local.sendClientDeltas(ctx, d, asks, ids, o, w))
}

// wanted checks a client's request against the disk's manifest. It returns the requested chunks, and a test for the
// chunks that the client may receive.
func (s *replicaSet) wanted(ctx context.Context, asks []chunks.Ask) ([]chunk.ID, func(chunk.ID) bool, error) {
	root, err := manifest.Open(ctx, s, s.disk.Root)
	if err != nil {
		return nil, nil, damaged(err)
	}
	spans := make([]serve.Ask, 0, len(asks))
	for _, a := range asks {
		spans = append(spans, serve.Ask{Span: a.Span, IDs: a.IDs})
	}
	ids, may, err := serve.Wanted(ctx, s, root, spans)
	if errors.Is(err, serve.ErrNotInDisk) {
		return nil, nil, &gallery.Error{Kind: gallery.ErrInvalid, Field: "chunks", Err: err}
	}
	return ids, may, damaged(err)
}

// DiskFrames writes the frames with the wanted chunks for another node, whose region is given by to. A node may read
// the whole domain. From an incomplete or damaged replica, DiskFrames sends the chunks that exist. With presign, it
// sends presigned URLs for what the node can read from the store. If all slots are taken, it writes nothing and returns
// a *replicate.Busy.
func (r *Reader) DiskFrames(
	ctx context.Context, to gallery.RegionName, id gallery.DiskID, want []chunk.ID, presign bool, w *wire.Writer,
) error {
	return r.sendToPeer(ctx, to, id, nil, want, presign, w)
}

// DiskDeltas is DiskFrames without presigned URLs, but writes deltas against base where it can.
func (r *Reader) DiskDeltas(
	ctx context.Context, to gallery.RegionName, id gallery.DiskID, base peer.Base, want []chunk.ID, w *wire.Writer,
) error {
	return r.sendToPeer(ctx, to, id, &base, want, false, w)
}

func (r *Reader) sendToPeer(
	ctx context.Context, to gallery.RegionName, id gallery.DiskID, base *peer.Base, want []chunk.ID, presign bool, w *wire.Writer,
) error {
	disk, release, err := r.admitPeer(to, id)
	if err != nil {
		return err
	}
	defer release()

	local, err := r.openComplete(ctx, disk, !r.readableElsewhere(disk))
	if err != nil {
		if seed := r.o.Seeds.Of(id); seed != nil {
			sendFrames := func(ids []chunk.ID) error { return r.sendSeed(ctx, seed, ids, w) }
			return r.sendPeerDeltas(ctx, to, disk, base, nil, seed, want, sendFrames, w)
		}
		if !hasRemains(r.o.State.View(), id, r.o.Region) {
			return err
		}
		return r.sendFromDomain(ctx, disk, want, w)
	}
	defer local.release()

	if want, err = serve.Beginning(ctx, local.view.View, disk.Root, disk.Table, want, r.o.Serve, w); err != nil || len(want) == 0 {
		return damaged(err)
	}
	if presign && r.o.Stores.MayPresign(local.row.Store, false) {
		if want, err = sendPresigned(ctx, local.view, want, w); err != nil {
			return err
		}
	}

	// No fallback here: the other node tries the other replicas itself.
	sendFrames := func(ids []chunk.ID) error {
		missing, err := serve.Frames(ctx, local.view.View, ids, r.forPeers(), w)
		r.o.Damage.Add(local.row, local.view, missing)
		return err
	}
	return damaged(r.sendPeerDeltas(ctx, to, disk, base, local, local.view.View, want, sendFrames, w))
}

// admitPeer finds a disk and acquires a slot for a response to another node.
func (r *Reader) admitPeer(to gallery.RegionName, id gallery.DiskID) (_ *gallery.Disk, release func(), _ error) {
	disk := r.o.State.View().Disk(id)
	if disk == nil {
		return nil, nil, &gallery.Error{Kind: gallery.ErrNotFound, Op: "read disk", Resource: string(id)}
	}
	slot, err := r.sending.TryAcquire(admission.Request{Owner: admission.Owner{Tenant: string(to)}})
	if err != nil {
		return nil, nil, &replicate.Busy{After: busyRetryAfter}
	}
	return disk, slot.Release, nil
}

// sendSeed sends from a replica that is still being written. If that replication ends meanwhile, missing chunks are not
// reported as damage.
func (r *Reader) sendSeed(ctx context.Context, seed *Seed, want []chunk.ID, w *wire.Writer) error {
	o := r.forPeers()
	o.Damaged = nil
	_, err := serve.Frames(ctx, seed, want, o, w)
	return damaged(err)
}

// open finds a disk of a version and this node's replicas of it. If the node's state is stale, it may lack the version
// or exceed the gallery's staleness limit. In those cases, open waits for a strong read barrier and tries again.
func (r *Reader) open(ctx context.Context, d chunks.Version) (*replicaSet, error) {
	age, _, err := r.o.Reads.Barrier(ctx, raftclient.Default)
	if err != nil {
		return nil, err
	}
	local, err := r.openAt(ctx, d, age)
	if age > 0 && (errors.Is(err, gallery.ErrNotFound) || errors.Is(err, gallery.ErrNoLeader)) {
		if _, _, err := r.o.Reads.Barrier(ctx, raftclient.Strong); err == nil {
			return r.openAt(ctx, d, 0)
		}
	}
	return local, err
}

// openAt is open without a read barrier, for a state of the given age.
func (r *Reader) openAt(ctx context.Context, d chunks.Version, age time.Duration) (*replicaSet, error) {
	version, disk, err := r.find(ctx, d, age)
	if err != nil {
		return nil, err
	}
	set, err := r.readable(ctx, disk, d.Hints)
	set.version = version
	return set, err
}

// find resolves a disk of a version that this region holds.
func (r *Reader) find(ctx context.Context, d chunks.Version, age time.Duration) (*gallery.ImageVersion, *gallery.Disk, error) {
	v := r.o.State.View()
	row, err := r.o.Versions.Find(ctx, v, d.Gallery, d.Image, d.Number, r.o.Region)
	if err != nil {
		return nil, nil, err
	}
	if err := v.Gallery(row.Ref.GalleryRef).Fresh(age); err != nil {
		return nil, nil, err
	}
	for _, vd := range row.Disks {
		if vd.LUN != d.LUN {
			continue
		}
		if disk := v.Disk(vd.Disk); disk != nil {
			return row, disk, nil
		}
	}
	return nil, nil, &gallery.Error{
		Kind:     gallery.ErrNotFound,
		Op:       "read disk",
		Resource: d.Gallery + "/" + d.Image + "/" + d.Number,
		Message:  fmt.Sprintf("has no disk at LUN %d", d.LUN),
	}
}

// damaged converts an error about missing or corrupt stored data to a gallery.Error.
func damaged(err error) error {
	var g *gallery.Error
	if err == nil || errors.As(err, &g) || errors.Is(err, context.Canceled) {
		return err
	}
	if errors.Is(err, repository.ErrDamaged) || errors.Is(err, repository.ErrMissing) ||
		errors.Is(err, manifest.ErrDamaged) || errors.Is(err, manifest.ErrInvalid) {
		return &gallery.Error{Kind: gallery.ErrVerification, Op: "read disk", Err: err}
	}
	return &gallery.Error{Kind: gallery.ErrUnavailable, Op: "read disk", Err: err}
}

// readable returns the replicas of a disk. It also fails if the disk's data key is unavailable, so that callers learn
// of that before they send response headers.
func (r *Reader) readable(ctx context.Context, disk *gallery.Disk, hints chunks.Hints) (*replicaSet, error) {
	set, err := r.replicas(disk, hints)
	if err == nil {
		_, err = r.o.Repos.DataKey(ctx, disk.Domain)
	}
	return set, err
}

// forPeers returns the options for sending to another node, which stores encrypted frames unchanged.
func (r *Reader) forPeers() serve.Options {
	o := r.o.Serve
	o.KeepSealed = true
	return o
}
