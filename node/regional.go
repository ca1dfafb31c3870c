package node

import (
	"cmp"
	"context"
	"fmt"
	"os"

	"loggia/blobstore"
	"loggia/blobstore/limit"
	"loggia/blobstore/metrics"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/auth/access"
	"loggia/node/config"
	"loggia/node/controller/cataloger"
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
	"loggia/transfer/replicate"
	"loggia/transfer/serve"
)

// regional holds the components that store and move the region's data: uploads, downloads, replication, garbage
// collection and scrubs.
type regional struct {
	n *Node

	memory  *memory
	keys    *keyring.Keyring
	live    *status.Registry
	seeds   *download.Seeds
	serving serve.Options
	deltas  *deltas.Engine

	repos   *stores.RepositoryCache
	damage  *stores.DamageQueue
	manager *stores.Manager

	cacheLock *indexCacheLock

	limiter *bandwidth.Limiter
	finder  *replication.Finder

	uploads *upload.Uploads
	reader  *download.Reader
	pages   *pages.Store

	claims     *schedule.Claims
	catalogs   *cataloger.Controller
	adopter    *scrub.DiskAdopter
	collector  *gc.Loop
	checker    *scrub.Checker
	replicator *replication.Loop
	importing  *importer.Loop
}

func (n *Node) newKeyring() (*keyring.Keyring, error) {
	return keyring.New(keyring.Options{
		Self:    n.id.Node,
		Region:  n.id.Region,
		Config:  n.config.Encryption,
		DataDir: n.config.Data,
		State:   n.machine,
		Reports: n.proposer,
		Peers:   n.peers,
		Nodes:   n.roster,
		Log:     n.logger("encryption"),
	})
}

// newRegional builds the components in the order of their dependencies. Nothing runs yet.
func (n *Node) newRegional(
	rights access.Rights, services service.Services, keys *keyring.Keyring, live *status.Registry,
) (_ *regional, err error) {
	r := &regional{n: n, keys: keys, live: live, seeds: download.NewSeeds()}
	if r.memory, err = newMemory(n.limits, n.spare); err != nil {
		return nil, err
	}
	if err := r.buildStores(); err != nil {
		return nil, err
	}
	if err := r.buildDeltas(); err != nil {
		return nil, err
	}
	r.buildPeerTransfers()
	r.buildClientTransfers(rights, services.Galleries)
	r.buildMaintenance()
	r.buildReplication()
	r.buildImports()
	return r, nil
}

// loops returns the loops that start once the node is a member of a cluster that it can serve.
func (r *regional) loops() map[string]func(context.Context) error {
	pruner := &stores.Pruner{Repos: r.repos, State: r.n.machine, Reads: r.n.reads, Log: r.n.logger("stores")}
	return map[string]func(context.Context) error{
		"freshness":       func(ctx context.Context) error { return r.n.reads.KeepFresh(ctx, r.n.tightestMaxStale) },
		"encryption keys": r.keys.Run,
		"stores":          r.manager.Run,
		"damage reports":  r.damage.Run,
		"index cache":     pruner.Run,
		"steering":        r.limiter.Run,
		"idle uploads":    r.uploads.WatchIdle,
		"page uploads":    r.pages.Run,
		"disk cache":      r.n.diskCache.Run,
		"catalogs":        r.catalogs.Run,
		"collection":      r.collector.Run,
		"checks":          r.checker.Run,
		"read-backs":      r.checker.RunReadBacks,
		"new disks":       r.checker.RunUploadReadBacks,
		"adoption":        r.checker.RunAdoption,
		"disk adoption":   r.adopter.Run,
		"replication":     r.replicator.Run,
		"imports":         r.importing.Run,
	}
}

func (r *regional) catchUp(ctx context.Context) error {
	resumed := r.n.raft.raft.Resumed()
	if !resumed {
		r.n.log.Info("the data directory has no valid applied index; serving starts once a leader is reachable")
	}
	return r.n.reads.CatchUp(ctx, resumed)
}

// buildStores builds the components that open the stores and read their repositories.
func (r *regional) buildStores() error {
	n := r.n
	storeMetrics, err := metrics.New(n.metrics)
	if err != nil {
		return err
	}

	cache := cmp.Or(n.config.IndexCache.Path, n.dir.Cache())
	if err := os.MkdirAll(cache, 0o700); err != nil {
		return fmt.Errorf("create the index cache; check index_cache.path: %w", err)
	}
	r.cacheLock = lockIndexCache(n, cache)
	n.life.onStop("index cache", func(context.Context) error { return r.cacheLock.Close() })

	r.damage = stores.NewDamageQueue(n.machine, n.proposer, n.clock, n.logger("stores"))
	r.repos = stores.NewRepositoryCache(stores.CacheOptions{
		Damage:       r.damage,
		Keys:         r.keys,
		Cache:        cache,
		Space:        cmp.Or(n.world.IndexSpace, n.diskCache.Space()),
		AlwaysRuns:   n.world.IndexRuns,
		Neighbors:    n.roster,
		SplitCommits: n.world.SplitCommits,
		State:        n.machine,
		Pool:         r.memory.reads,
		Decoder:      r.memory.decoder,
	})
	n.life.onStop("stores", func(context.Context) error { return r.repos.Close() })

	r.serving = serve.Options{
		Pool:    r.memory.reads,
		Decoder: r.memory.decoder,
		Encoder: r.memory.encoder,
		Damaged: func(err error) {
			n.log.Error("stored data is corrupt or missing", "component", "reading", "error", err)
		},
	}

	r.manager = stores.New(stores.Options{
		Self:         n.id.Node,
		Region:       n.id.Region,
		Stores:       n.config.Stores,
		State:        n.machine,
		Reads:        n.reads,
		Reports:      n.proposer,
		Ready:        r.storeReady,
		Withdraw:     r.repos.Remove,
		History:      n.history,
		SoleWriterAt: n.soleWriterAt,
		Former:       formerMembers{n},
		RestoredAt:   n.id.RestoredAt(),
		Dial:         n.world.Store,
		Connect:      n.world.Network.Dial,
		Budget:       n.world.budget,
		Space:        n.diskCache.Space(),
		Metrics:      storeMetrics,
		Log:          n.logger("stores"),
	})
	return nil
}

// storeReady is called for each store that enters service, and so only after the loops have started.
func (r *regional) storeReady(id gallery.StoreID, s blobstore.Store) {
	r.repos.Add(id, s)
	r.replicator.Poke()
	r.collector.Poke()
	r.checker.Poke()
}

func (r *regional) buildDeltas() (err error) {
	n := r.n
	settings := cmp.Or(n.config.Deltas, config.Defaults().Deltas)
	r.deltas, err = deltas.New(deltas.Options{
		Mode:       settings.Mode,
		CacheBytes: int64(settings.Cache),
		TempDir:    n.dir.Temp(),
		Log:        n.logger("deltas"),
	})
	if err != nil {
		return err
	}
	n.life.onStop("deltas", func(context.Context) error { return r.deltas.Close() })
	n.metrics.MustRegister(r.deltas.Collectors()...)
	return nil
}

// buildPeerTransfers builds the components that find replication sources and enforce bandwidth limits.
func (r *regional) buildPeerTransfers() {
	n := r.n
	r.limiter = bandwidth.New(bandwidth.Options{
		Self:   n.id.Node,
		Region: n.id.Region,
		State:  n.machine,
		Peers:  n.peers,
		Clock:  steady.System{},
		Log:    n.logger("steering"),
	})
	n.peers.Limiter = r.limiter
	r.finder = &replication.Finder{
		Self:    n.id.Node,
		Region:  n.id.Region,
		Nodes:   n.roster,
		Peers:   n.peers,
		Repos:   r.repos,
		Damage:  r.damage,
		Serve:   r.serving,
		Scratch: r.memory.scratch,
	}
}

// buildClientTransfers builds the components that serve uploads and downloads.
func (r *regional) buildClientTransfers(rights access.Rights, galleries *service.Galleries) {
	n := r.n
	r.uploads = upload.New(upload.Options{
		Self:     n.id.Node,
		Region:   n.id.Region,
		State:    n.machine,
		Reads:    n.reads,
		Reports:  n.proposer,
		Rights:   rights,
		Versions: galleries,
		Stores:   r.manager,
		Repos:    r.repos,
		Pool:     r.memory.packs,
		Scratch:  r.memory.scratch,
		Decoder:  r.memory.decoder,
		Encoder:  r.memory.encoder,
		TempDir:  n.dir.Temp(),
		ReadBack: n.config.Checks.Period > 0,
		Clock:    steady.System{},
		Log:      n.logger("uploads"),
	})

	r.reader = download.New(download.Options{
		Self:      n.id.Node,
		Region:    n.id.Region,
		State:     n.machine,
		Reads:     n.reads,
		Rights:    rights,
		Versions:  galleries,
		Stores:    r.manager,
		Repos:     r.repos,
		Damage:    r.damage,
		Fallbacks: r.finder,
		Seeds:     r.seeds,
		Deltas:    r.deltas,
		Serve:     r.serving,
		Limits:    n.limits,
		DiskCache: n.diskCache,
	})
	n.life.onStop("downloads", r.reader.Close)

	r.pages = &pages.Store{
		Dir:    n.dir.Pages(),
		Space:  n.diskCache.Space(),
		Self:   n.id.Node,
		Region: n.id.Region,
		State:  n.machine,
		Reads:  n.reads,
		Roster: n.roster,
		Policy: r.reader,
		Clock:  n.clock,
		Log:    n.logger("uploads"),
	}
}

// buildMaintenance builds the writer of catalogs, the garbage collector and the scrubber.
func (r *regional) buildMaintenance() {
	n := r.n
	r.claims = &schedule.Claims{
		Self:    n.id.Node,
		State:   n.machine,
		Reports: n.proposer,
		Lease:   replication.Lease,
	}

	r.catalogs = cataloger.New(cataloger.Options{
		Self:    n.id.Node,
		Region:  n.id.Region,
		State:   n.machine,
		Reads:   n.reads,
		Nodes:   n.roster,
		Stores:  r.repos,
		History: n.history,
		Keys:    r.keys,
		Peers:   n.peers,
		Log:     n.logger("catalog"),
	})

	collectionRates := limit.Rates{Requests: n.config.Collection.Requests, Bytes: int64(n.config.Collection.Bytes)}
	r.collector = gc.New(gc.Options{
		Self:     n.id.Node,
		Region:   n.id.Region,
		State:    n.machine,
		Reads:    n.reads,
		Reports:  n.proposer,
		Claims:   r.claims,
		Repos:    r.repos,
		Trees:    r.reader,
		Catalogs: r.catalogs,
		Pool:     r.memory.packs,
		Encoder:  r.memory.encoder,
		TempDir:  n.dir.Temp(),
		Period:   n.config.Collection.Period,
		Grace:    n.config.Collection.Grace,
		Rates:    collectionRates,
		Clock:    n.clock,
		Log:      n.logger("collection"),

		Defragment:          n.config.Collection.Defragment,
		DefragmentVersioned: n.config.Collection.DefragmentsVersioned(),
	})

	r.checker = scrub.New(scrub.Options{
		Self:      n.id.Node,
		Region:    n.id.Region,
		State:     n.machine,
		Reads:     n.reads,
		Reports:   n.proposer,
		Claims:    r.claims,
		Repos:     r.repos,
		Pool:      r.memory.packs,
		Encoder:   r.memory.encoder,
		TempDir:   n.dir.Temp(),
		Sources:   r.reader,
		Catalogs:  r.catalogs,
		Requested: collectionRates,
		Scheduled: limit.Rates{Requests: n.config.Checks.Requests, Bytes: int64(n.config.Checks.Bytes)},
		Period:    n.config.Checks.Period,
		Quick:     n.config.Checks.Quick,
		Repair:    n.config.Checks.Repair,
		Clock:     n.clock,
		Log:       n.logger("checking"),
	})
	r.adopter = scrub.NewDiskAdopter(r.checker)
}

func (r *regional) buildReplication() {
	n := r.n
	r.replicator = replication.New(replication.Options{
		Self:    n.id.Node,
		Region:  n.id.Region,
		State:   n.machine,
		Reports: n.proposer,
		Nodes:   n.roster,
		Links:   n.links,
		Sources: r.finder,
		Seeds:   r.seeds,
		Speeds:  replicate.NewSpeedsWithin(n.world.budget),
		Limits:  r.limiter,
		Repos:   r.repos,
		Deltas:  r.deltas,
		Live:    r.live,
		Claims:  r.claims,
		Uploads: r.uploads,
		Pool:    r.memory.packs,
		Scratch: r.memory.scratch,
		Decoder: r.memory.decoder,
		Encoder: r.memory.encoder,
		TempDir: n.dir.Temp(),
		Clock:   n.clock,
		Log:     n.logger("replication"),
	})
}

func (r *regional) buildImports() {
	n := r.n
	r.importing = importer.New(importer.Options{
		Self:    n.id.Node,
		Region:  n.id.Region,
		State:   n.machine,
		Reports: n.proposer,
		Nodes:   n.roster,
		Uploads: r.uploads,
		Fetch:   n.web,
		Live:    r.live,
		Pages:   r.pages,
		Disk:    func(ctx context.Context, id gallery.DiskID) (importer.File, error) { return r.reader.Disk(ctx, id) },
		Pool:    n.spare.NewPool(n.limits.Imports),
		Spare:   n.spare,
		Workers: n.limits.ImportWorkers,
		Zstd:    r.memory.decoder,
		Space:   n.diskCache.Space(),
		TempDir: n.dir.Temp(),
		Log:     n.logger("imports"),
	})
}
