package node

import (
	"context"
	"log/slog"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/limit"
	"loggia/blobstore/metrics"
	"loggia/gallery"
	"loggia/node/auth/access"
	"loggia/node/controller/gc"
	"loggia/node/controller/importer"
	"loggia/node/controller/replication"
	"loggia/node/controller/schedule"
	"loggia/node/controller/scrub"
	"loggia/node/data/bandwidth"
	"loggia/node/data/deltas"
	"loggia/node/data/download"
	"loggia/node/data/keyring"
	"loggia/node/data/pages"
	"loggia/node/data/stores"
	"loggia/node/data/upload"
	"loggia/node/service"
	"loggia/node/status"
	"loggia/transfer/buffer"
	"loggia/transfer/replicate"
	"loggia/transfer/serve"
)

// regional holds the components that store and move the region's data: uploads, downloads, replication, garbage
// collection and scrubs.
type regional struct {
	n        *Node
	services service.Services

	mem     *memory
	keys    *keyring.Keyring
	repos   *stores.RepositoryCache
	damage  *stores.DamageQueue
	serving serve.Options
	claims  *schedule.Claims
	live    *status.Registry
	seeds   *download.Seeds
	finder  *replication.Finder
	deltas  *deltas.Engine

	pages     *pages.Store
	uploads   *upload.Uploads
	reader    *download.Reader
	limiter   *bandwidth.Limiter
	collector *gc.Loop
	checker   *scrub.Checker
	loop      *replication.Loop
	manager   *stores.Manager
	importing *importer.Loop
}

// newRegional builds the components in the order of their dependencies. Nothing runs yet.
func (n *Node) newRegional(rights access.Rights, svc service.Services, keys *keyring.Keyring, live *status.Registry) (*regional, error) {
	r := &regional{n: n, services: svc, keys: keys, live: live, seeds: download.NewSeeds()}
	var err error
	if r.mem, err = newMemory(int64(n.config.Memory.Buffers)); err != nil {
		return nil, err
	}
	counted, err := metrics.New(n.metrics)
	if err != nil {
		return nil, err
	}
	r.repos = stores.NewRepositoryCache(stores.CacheOptions{DataKey: r.keys.DataKey, Cache: n.dir.Cache(), Pool: r.mem.reads, Decoder: r.mem.dec})
	n.life.onStop("stores", func(context.Context) error { return r.repos.Close() })
	r.serving = serve.Options{Pool: r.mem.reads, Decoder: r.mem.dec, Encoder: r.mem.enc,
		Damaged: func(err error) {
			n.log.Error("stored data is corrupt or missing", "component", "reading", "error", err)
		}}
	r.damage = stores.NewDamageQueue(n.machine.View, n.proposer, n.clock.Now, r.log("stores"))
	if r.deltas, err = r.newDeltas(); err != nil {
		return nil, err
	}
	r.manager = stores.New(stores.Options{Region: n.id.Region, Stores: n.config.Stores, State: n.machine.View, Settle: r.strong, Reports: n.proposer, Metrics: counted,
		Fence: n.raft.raft.Fence, SoleWriterAt: n.soleWriterAt,
		Self: n.id.Node, Ready: r.storeReady, Withdraw: r.repos.Remove, Now: time.Now, Log: r.log("stores"), Dial: n.world.Store})
	r.buildPeerTransfers()
	r.buildClientTransfers(rights)
	r.buildMaintenance()
	r.loop = r.replication()
	r.importing = r.imports()
	return r, nil
}

func (r *regional) log(component string) *slog.Logger { return r.n.log.With("component", component) }

// alive reports whether gossip does not consider a node dead.
func (r *regional) alive(id gallery.NodeID) bool { return r.n.gossip.State(string(id)) != "dead" }

func (r *regional) catchUp(ctx context.Context) error {
	resumed := r.n.raft.raft.Resumed()
	if !resumed {
		r.n.log.Info("the data directory has no valid applied index; serving starts once a leader is reachable")
	}
	return r.n.reads.CatchUp(ctx, resumed)
}

// strong passes a read barrier, and fails if no leader can be reached.
func (r *regional) strong(ctx context.Context) error {
	_, _, err := r.n.reads.Barrier(ctx, "strong")
	return err
}

// storeReady is called for each store that enters service, and so only after the loops have started.
func (r *regional) storeReady(id gallery.StoreID, s blobstore.Store) {
	r.repos.Add(id, s)
	r.loop.Poke()
	r.collector.Poke()
	r.checker.Poke()
}

// buildClientTransfers builds the components that serve uploads and downloads.
func (r *regional) buildClientTransfers(rights access.Rights) {
	n := r.n
	r.uploads = upload.New(upload.Options{Rights: rights, Self: n.id.Node, Region: n.id.Region, State: n.machine.View, Reports: n.proposer, Repos: r.repos, Find: r.services.Galleries.FindMetadata,
		Allowed:     rights.Allowed,
		Settle:      func(ctx context.Context) { _, _, _ = r.n.reads.Barrier(ctx, "") }, // without a leader, the local state serves
		StoreFaults: r.manager.Faults,
		Pool:        r.mem.packs, Scratch: r.mem.scratch, Decoder: r.mem.dec, Encoder: r.mem.enc, TempDir: n.dir.Temp(), Now: time.Now, Log: r.log("uploads")})
	r.reader = download.New(download.Options{Region: n.id.Region, State: n.machine.View, Repos: r.repos, Find: r.services.Galleries.Find, Serve: r.serving, Seeds: r.seeds, All: rights.All,
		Damage: r.damage, Fallbacks: r.finder.Holders, CacheBytes: int64(n.config.Memory.ReadCache), Deltas: r.deltas, MayRead: r.mayRead(rights),
		MayPresign: r.manager.MayPresign,
		Settle: func(ctx context.Context) (time.Duration, error) {
			age, _, err := r.n.reads.Barrier(ctx, "")
			return age, err
		}, Newest: r.strong})
	r.pages = &pages.Store{Dir: n.dir.Pages(), Self: n.id.Node, Region: n.id.Region, State: n.machine.View, Settle: r.strong,
		Nodes: n.roster.NodesIn, Authorize: download.SASDisks{Allowed: rights.Allowed}.Authorize, Now: n.clock.Now, Log: r.log("uploads")}
}

// buildPeerTransfers builds the components that find replication sources and enforce bandwidth limits.
func (r *regional) buildPeerTransfers() {
	n := r.n
	r.limiter = bandwidth.New(bandwidth.Options{Self: n.id.Node, Region: n.id.Region, Watched: n.machine.Watched, State: n.machine.View, Peers: n.peers, Now: time.Now, Log: r.log("steering")})
	n.peers.Limiter = r.limiter
	r.finder = &replication.Finder{Self: n.id.Node, Region: n.id.Region, Repos: r.repos, Peers: n.peers, Scratch: r.mem.scratch, Serve: r.serving,
		Damage: r.damage, Alive: r.alive}
}

// buildMaintenance builds the garbage collector and the scrubber.
func (r *regional) buildMaintenance() {
	n := r.n
	r.claims = &schedule.Claims{Self: n.id.Node, Lease: replication.Lease, Reports: n.proposer, Version: n.clusterVersion}
	asked := limit.Rates{Requests: n.config.Collection.Requests, Bytes: int64(n.config.Collection.Bytes)}
	r.collector = gc.New(gc.Options{Self: n.id.Node, Region: n.id.Region, Watched: n.machine.Watched, State: n.machine.View, Reports: n.proposer,
		Claims: r.claims, Settle: r.strong, Repos: r.repos, Pool: r.mem.packs, Encoder: r.mem.enc, TempDir: n.dir.Temp(),
		Period: n.config.Collection.Period, Grace: n.config.Collection.Grace, Rates: asked, Now: n.clock.Now, Log: r.log("collection")})
	r.checker = scrub.New(scrub.Options{Self: n.id.Node, Region: n.id.Region, Watched: n.machine.Watched, State: n.machine.View, Reports: n.proposer,
		Claims: r.claims, Settle: r.strong, Repos: r.repos, Pool: r.mem.packs, Encoder: r.mem.enc, TempDir: n.dir.Temp(),
		Asked: asked, Own: limit.Rates{Requests: n.config.Checks.Requests, Bytes: int64(n.config.Checks.Bytes)},
		Period: n.config.Checks.Period, Quick: n.config.Checks.Quick, Repair: n.config.Checks.Repair, Now: n.clock.Now, Log: r.log("checking")})
}

func (r *regional) replication() *replication.Loop {
	n := r.n
	return replication.New(replication.Options{Self: n.id.Node, Region: n.id.Region, Watched: n.machine.Watched, State: n.machine.View, Reports: n.proposer,
		Sources: r.finder, Seeds: r.seeds, Speeds: replicate.NewSpeeds(), Repos: r.repos, Live: r.live, Deltas: r.deltas,
		Pool: r.mem.packs, Scratch: r.mem.scratch, Decoder: r.mem.dec, Encoder: r.mem.enc, TempDir: n.dir.Temp(),
		ExtraStallTimeout: r.limiter.ExtraStallTimeout, Alive: r.finder.Alive, Holding: func() bool { return r.uploads.Active() > 0 || r.claims.Active() },
		Return: r.claims.Return, Now: n.clock.Now, Log: r.log("replication")})
}

func (r *regional) imports() *importer.Loop {
	n := r.n
	return importer.New(importer.Options{Self: n.id.Node, Region: n.id.Region, Watched: n.machine.Watched, State: n.machine.View, Alive: r.alive, Uploads: r.uploads, Reports: n.proposer, Fetch: n.web,
		Staged: r.pages.Open,
		Disk:   func(ctx context.Context, id gallery.DiskID) (importer.File, error) { return r.reader.Disk(ctx, id) },
		Pool:   buffer.New(importBuffers), Zstd: r.mem.dec, TempDir: n.dir.Temp(), MaxSize: n.web.MaxSize, Now: time.Now, Log: r.log("imports")})
}

// loops returns the loops that start once the node is a member of a cluster.
func (r *regional) loops() map[string]func(context.Context) error {
	return map[string]func(context.Context) error{
		"stores": r.manager.Run, "catching up": r.catchUp, "replication": r.loop.Run, "imports": r.importing.Run, "collection": r.collector.Run,
		"checks": r.checker.Run, "damage reports": r.damage.Run, "steering": r.limiter.Run, "page uploads": r.pages.Run, "encryption keys": r.keys.Run,
		"adoption":  r.checker.RunAdoption,
		"freshness": func(ctx context.Context) error { return r.n.reads.KeepFresh(ctx, r.n.tightestMaxStale) },
	}
}
