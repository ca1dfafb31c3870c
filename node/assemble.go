package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"golang.org/x/sync/errgroup"

	"loggia/api/azure"
	"loggia/api/peer"
	"loggia/api/sas"
	"loggia/gallery"
	"loggia/node/auth/access"
	"loggia/node/auth/tokens"
	"loggia/node/controller/backup"
	"loggia/node/controller/deployer"
	"loggia/node/controller/digests"
	"loggia/node/controller/importer"
	"loggia/node/controller/leader"
	"loggia/node/controller/mirror"
	"loggia/node/controller/replication"
	"loggia/node/data/download"
	"loggia/node/raftclient"
	"loggia/node/recovery"
	"loggia/node/service"
	"loggia/node/status"
)

// parts are the components that the APIs and the background loops share. Each depends only on those above it.
type parts struct {
	rights   access.Rights
	tokens   *tokens.Service
	signer   *sas.Signer
	mirrors  mirror.Finder
	services service.Services
	region   *regional
	files    *download.Files
	board    *status.Board
	backup   recovery.BackupSource
	arm      azure.Options // shared by the API and the deployer, which have one memory budget for templates
}

// assemble builds everything that runs on top of Raft, the port and gossip, and starts it.
func (n *Node) assemble() error {
	p, err := n.newParts()
	if err != nil {
		return err
	}
	backups, err := backup.New(backup.Options{Self: n.id.Node, Config: n.config.Backups, TempDir: n.dir.Temp(), State: n.machine.View,
		Backup: p.backup.Backup, Log: n.log.With("component", "backups")})
	if err != nil {
		return err
	}
	health := machineHealth{node: n, backups: backups}
	n.metrics.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		health, healthMetrics{node: n, version: n.version}, prometheus.CollectorFunc(n.collectCertificateExpiry),
		directReadBytes(n.peers.DirectBytes), &gauges{view: n.machine.View, leading: n.raft.IsLeader, caughtUp: n.reads.CaughtUp,
			region: n.id.Region, live: p.region.live, uploads: p.region.uploads.Active})
	n.metrics.MustRegister(p.region.reader.Collectors()...)
	n.metrics.MustRegister(n.fleet)

	clients, err := n.clientAPI(p)
	if err != nil {
		return err
	}
	n.serve(clients, n.peerAPI(p.region, clients))

	feedDigests := digests.New(digests.Options{Self: n.id.Node, Watched: n.machine.Watched, Alive: p.region.alive, Disks: p.files,
		Report: n.proposer.Report, Now: n.clock.Now, Log: p.region.log("feeds")})
	mirrorChecks, mirrorImports := n.newMirrors(p.mirrors, p.services.Mirrors, p.rights.Access)
	loops := map[string]func(context.Context) error{
		"uploads": p.region.uploads.Run, "certificate": n.maintainCertificates, "gossip": n.maintainGossip, "warm": n.keepWarm,
		"founding": n.finishBootstrap, "hash": n.checkStateHashes, "backups": n.afterBootstrap(backups.Run), "health": health.report,
		"feed digests": n.afterBootstrap(feedDigests.Run), "mirrors": n.afterBootstrap(mirrorChecks.Run),
		"activity log": n.activity.Run, "activity recorder": n.recorder.Run, "download counts": n.downloads.Run,
		"discovery": n.directory.Run, "report": n.reportSelf(n.reads), "version hold": n.warnOfLateHold,
		"hosts":  n.fleet.Run,
		"upkeep": func(ctx context.Context) error { return n.lead(ctx, p, mirrorImports) },
	}
	for name, loop := range p.region.loops() {
		loops[name] = n.afterBootstrap(loop)
	}
	n.background(loops)
	return nil
}

// newParts builds the components in the order of their dependencies. Nothing runs yet.
func (n *Node) newParts() (_ *parts, err error) {
	p := &parts{}
	n.reads = raftclient.NewReads(n.id.Node, n.raft, n.peers, time.Now, n.machine.View().Meta().Time)
	p.rights, p.tokens = n.access(n.reads)
	if p.signer, err = sas.NewSigner(n.id.Secret); err != nil {
		return nil, err
	}
	n.openActivity()
	n.fleet = n.newFleet()
	keys, err := n.newKeyring()
	if err != nil {
		return nil, err
	}
	if n.web, err = importer.NewWeb(n.config.Imports, n.defaultSubscription, n.world.Network.Dial); err != nil {
		return nil, err
	}
	n.life.onStop("imports", func(context.Context) error { return n.web.Close() })
	p.mirrors = mirror.Finder{Region: n.id.Region, State: n.machine.View, Web: func() mirror.Web { return n.web.Client() }}
	live := status.NewRegistry(time.Now)
	transfers := &status.Transfers{Self: n.id.Node, State: n.machine.View, Peers: n.peers, Now: n.clock.Now,
		Own: func() []peer.Live { return ownLive(live) }}

	who := p.rights.Access
	p.services = service.New(service.Options{State: n.machine.View, Log: n.proposer, Settle: n.reads.Barrier, Age: n.reads.Age, Now: time.Now,
		Cluster: group{r: n.raft, gossip: n.gossip}, ClusterSecret: n.id.Secret,
		Allowed: p.rights.Allowed, Disk: p.rights.Disk, Sees: who.Sees, AllowedWithin: who.AllowedWithin, Reach: who.Reach,
		Activity: n.activity, Destinations: n.activityDestinations, FlushDownloads: n.flushAllDownloads,
		SignSAS: p.signer.Sign, NewSigningKey: n.newSigningKey, CheckKeys: keys.CheckRemoval,
		Notes: transfers.Notes, FindMirrorFile: previewWith(p.mirrors), HostContacts: n.fleet.LastContacts})
	if p.region, err = n.newRegional(p.rights, p.services, keys, live); err != nil {
		return nil, err
	}
	n.stores, p.files = p.region.keeper, download.NewFiles(p.region.reader)
	p.board = status.New(status.Options{Self: n.id.Node, Region: n.id.Region, Version: n.version, Watched: n.machine.Watched,
		State: n.machine.View, Metadata: p.services.Cluster, Barrier: p.services.Reads, Find: p.services.Galleries.FindMetadata, Leader: n.raft.Leader,
		Transfers: transfers, Ready: n.Ready, HeldVersion: n.heldVersion, Reads: p.region.replicaReads, Now: n.clock.Now})
	p.backup = recovery.BackupSource{Machine: n.machine, Activity: n.activity, Settle: n.reads.Barrier,
		Secrets: recovery.Secrets{Cluster: n.id.Cluster, Secret: n.id.Secret, Gossip: n.id.Gossip}}
	p.arm = azure.Options{TemplateMemory: azure.NewTemplateMemory(), Services: p.services.ForARM(), Access: who, Verifier: who,
		Now: time.Now, Record: n.recordActivity}
	return p, nil
}

// lead runs the leader tasks whenever this node is the leader.
func (n *Node) lead(ctx context.Context, p *parts, mirrors mirror.Publisher) error {
	tasks := leader.New(leader.Options{Self: n.id.Node, Watched: n.machine.Watched, Log: n.proposer, Raft: seats{n.raft},
		Lease: replication.Lease, Understands: n.understands, ExpiryHeld: n.proposer.ExpiryHeld,
		Retention: p.services.Galleries.EnforceRetention, Now: n.clock.Now, Logger: n.log.With("component", "upkeep")})
	arm := p.arm
	arm.Log = n.log.With("component", "deployments")
	deployments := deployer.Deployer{Watched: n.machine.Watched, Deploy: azure.NewRegistry(arm).RunDeployment, Log: arm.Log}
	return n.raft.raft.Lead(ctx, func(ctx context.Context) error {
		g, ctx := errgroup.WithContext(ctx)
		g.Go(func() error { return tasks.Lead(leader.Since(ctx, n.clock.Now())) })
		g.Go(func() error { return n.rotator().Run(ctx) })
		g.Go(func() error { return n.deliverActivity(ctx) })
		g.Go(func() error { return deployments.Run(ctx) })
		g.Go(func() error { return mirrors.Run(ctx) })
		g.Go(func() error { return n.fleet.Lead(ctx) })
		return g.Wait()
	})
}

func (n *Node) defaultSubscription() gallery.SubscriptionID {
	if c := n.machine.View().Cluster(); c != nil {
		return c.Subscription
	}
	return ""
}
