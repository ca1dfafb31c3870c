package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/errgroup"

	"loggia/api/authn"
	"loggia/api/azure"
	"loggia/api/fileserver"
	"loggia/api/peer"
	"loggia/api/sas"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/node/controller/backup"
	"loggia/node/controller/deployer"
	"loggia/node/controller/importer"
	"loggia/node/controller/leader"
	"loggia/node/controller/mirror"
	"loggia/node/controller/replication"
	"loggia/node/data/download"
	"loggia/node/member"
	"loggia/node/raftclient"
	"loggia/node/recovery"
	"loggia/node/router"
	"loggia/node/service"
	"loggia/node/status"
)

// assemble makes the parts that stand on log, port and gossip, and lets them go.
func (n *Node) assemble(ctx context.Context, local member.Local) error {
	n.reg.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	settled := raftclient.NewReads(n.id.Node, n.raft, n.peers, time.Now, n.m.View().Meta().Time)
	who, rights, sts := n.access(settled)
	signer, err := sas.NewSigner(n.id.Secret)
	if err != nil {
		return err
	}
	n.openActivity()
	var board *status.Board // needs the service, and is set before any request is served
	notes := func(ctx context.Context, v *gallery.ImageVersion) map[gallery.ReplicaKey]string {
		return board.Notes(ctx, v)
	}
	var r *regional // likewise
	checkKeys := func(ctx context.Context, node *gallery.Node) error { return r.keys.CheckRemoval(ctx, node) }
	svc := service.New(service.Options{ClusterSecret: n.id.Secret, Sees: who.Sees, AllowedWithin: who.AllowedWithin, Link: signer.Sign, Notes: notes,
		Activity: n.activity, Reach: who.Reach, Destinations: n.activityDestinations, FlushDownloads: n.flushAllDownloads,
		NewSigningKey: n.newSigningKey, Allowed: rights.Allowed, Disk: rights.Disk, State: n.m.View, Log: n.reports, Settle: settled.Settle, Age: settled.Age, Now: time.Now,
		CheckKeys: checkKeys, Cluster: group{r: n.raft, gossip: n.gossip}})
	if r, err = n.newRegional(settled, rights, svc); err != nil {
		return err
	}
	source := recovery.BackupSource{Secrets: recovery.Secrets{Cluster: n.id.Cluster, Secret: n.id.Secret, Gossip: n.id.Gossip},
		Machine: n.m, Activity: n.activity, Settle: settled.Settle}
	backups, err := backup.New(backup.Options{Self: n.id.Node, Config: n.opts.Backups, TempDir: n.dir.Temp(), State: n.m.View,
		Backup: source.Backup, Log: n.log.With("component", "backups")})
	if err != nil {
		return err
	}
	health := machineHealth{node: n, backups: backups}
	n.reg.MustRegister(health)
	n.serving, n.caughtUp = r.keeper.Faults, settled.CaughtUp
	n.reloadStores = r.keeper.ReloadCredentials
	n.reg.MustRegister(prometheus.CollectorFunc(n.collectCertificateExpiry), healthMetrics{node: n, version: local.Version})
	n.reg.MustRegister(r.reader.Collectors()...)
	n.reg.MustRegister(&gauges{view: n.m.View, leading: n.raft.IsLeader, caughtUp: settled.CaughtUp, region: n.id.Region, live: r.live, uploads: r.uploads.Active},
		linked(n.peers.Linked))

	board = status.New(status.Options{Self: n.id.Node, Region: n.id.Region, Version: local.Version, Watched: n.m.Watched, State: n.m.View,
		Metadata: svc.Cluster, Barrier: svc.Reads, Find: svc.Galleries.FindMetadata, Leader: n.raft.Leader, Own: func() []peer.Live { return ownLive(r.live) }, Peers: n.peers, Ready: n.Ready,
		HeldVersion: n.heldVersion, Reads: r.replicaReads, Now: n.clock.Now})
	door := &member.JoinHandler{Propose: n.reports.Propose, Cluster: func() *gallery.Cluster { return n.m.View().Cluster() },
		Identity: n.id, Now: time.Now, Log: n.log,
		Admit: func(id gallery.TokenID, secret digest.Digest, request string) (gallery.Seat, error) {
			return admit(n.m.View(), time.Now(), id, secret, request)
		}, Version: func() uint32 {
			if c := n.m.View().Cluster(); c != nil {
				return c.Version
			}
			return 0
		}}
	disks, fileServer := download.NewFiles(r.reader), fileserver.NewServer(r.log("files"))
	feeds, feedDigests := r.newFeeds(who, disks)
	shown := sas.Handler(signer, download.SASDisks{Files: disks, Allowed: rights.Allowed, Now: n.clock.Now}, fileServer, n.clock.Now, n.log.With("component", "links"))
	shown = sas.PageBlobs{Signer: signer, Route: r.pages.Route, Forward: n.peers.Forward, TempDir: n.dir.Temp(),
		Now: n.clock.Now, Log: r.log("links")}.Handler(shown)
	shown = authn.Optional(who, shown)
	ui, err := n.newConsole(svc, who, board)
	if err != nil {
		return err
	}
	templateMemory := azure.NewTemplateMemory()
	n.front = router.New(router.Options{Links: shown, Feeds: feeds, Azure: azure.Options{TemplateMemory: templateMemory, Services: svc.ForARM(), Access: who, Verifier: who, Now: time.Now, Record: n.recordActivity},
		URL: n.opts.API.URL, Self: n.id.Node, Region: n.id.Region,
		Position: n.position, Confirm: settled.Confirm,
		Leader: n.raft, Peers: n.peers, Services: svc.ForV1(), Access: who, Names: rights.Names, Tokens: sts, Own: n.ownOrigin, CaughtUp: settled.CaughtUp, Status: board,
		Files:   fileserver.Options{Service: svc.Downloads, Server: fileServer, Resolve: disks.Resolve, Sign: signer.SignDownload, Creator: who.URLCreator},
		Uploads: r.uploads, Ingest: importer.NewStreams(r.importing), Disks: r.reader, Check: r.checker, Record: n.recordActivity, Count: n.downloads.Add, Keys: n.keyRotation(), Console: ui,
		Backup: source, Nodes: n.nodesIn, Metrics: promhttp.HandlerFor(n.reg, promhttp.HandlerOpts{}), Join: door, Log: n.log.With("component", "api")})
	peers := peer.Handler(&peerService{n: n, reader: r.reader, seeds: r.seeds, live: r.live, steer: r.steer}, peerOf, n.log.With("component", "peers"))
	peers = peer.DataKeyHandler(r.exportDataKey, peers, n.log.With("component", "peers"))
	peers = peer.UsableKeysHandler(r.keys.UsableKeys, peers)
	peers = peer.FlushDownloadsHandler(n.flushDownloadsForPeer, peers)
	peers = peer.ActivityHandler(n.segmentForPeer, peers)
	n.serve(n.directory.Handler(peerOf, peers))

	deployLog := n.log.With("component", "deployments")
	registry := azure.NewRegistry(azure.Options{TemplateMemory: templateMemory, Services: svc.ForARM(), Access: who, Now: time.Now, Log: deployLog, Record: n.recordActivity})
	n.deployer = deployer.Deployer{Watched: n.m.Watched, Deploy: registry.RunDeployment, Log: deployLog}
	var mirrorChecks mirror.Checker
	mirrorChecks, n.mirrors = n.newMirrors(r, svc.Mirrors, who)

	loops := map[string]func(context.Context) error{
		"uploads": r.uploads.Run, "certificate": n.maintainCertificates, "gossip": n.mingle, "warm": n.keepWarm, "founding": n.found, "hash": n.checkStateHashes,
		"upkeep":  func(ctx context.Context) error { return n.lead(ctx, svc) },
		"backups": n.afterFounding(backups.Run), "health": health.report,
		"feed digests": n.afterFounding(feedDigests.Run), "mirrors": n.afterFounding(mirrorChecks.Run),
		"activity log": n.activity.Run, "activity recorder": n.recorder.Run, "download counts": n.downloads.Run,
		"discovery": n.directory.Run, "report": n.reportSelf(settled), "version hold": n.warnOfLateHold,
	}
	for name, loop := range r.loops() {
		loops[name] = n.afterFounding(loop)
	}
	n.background(loops)
	return nil
}

// lead does what the leader does besides answering, while this node is it.
func (n *Node) lead(ctx context.Context, svc service.Services) error {
	tasks := leader.New(leader.Options{Self: n.id.Node, Watched: n.m.Watched, Log: n.reports, Raft: seats{n.raft}, Lease: replication.Lease,
		Understands: n.understands, ExpiryHeld: n.reports.ExpiryHeld, Retention: svc.Galleries.EnforceRetention, Now: n.clock.Now, Logger: n.log.With("component", "upkeep")})
	return n.raft.raft.Lead(ctx, func(ctx context.Context) error {
		g, ctx := errgroup.WithContext(ctx)
		g.Go(func() error { return tasks.Lead(leader.Since(ctx, n.clock.Now())) })
		g.Go(func() error { return n.rotator().Run(ctx) })
		g.Go(func() error { return n.deliverActivity(ctx) })
		g.Go(func() error { return n.deployer.Run(ctx) })
		g.Go(func() error { return n.mirrors.Run(ctx) })
		return g.Wait()
	})
}

func (n *Node) defaultSubscription() gallery.SubscriptionID {
	if c := n.m.View().Cluster(); c != nil {
		return c.Subscription
	}
	return ""
}

// nodesIn lists the nodes of a region; those that gossip thinks dead come last.
func (n *Node) nodesIn(region gallery.RegionName) []gallery.NodeID {
	var alive, dead []gallery.NodeID
	for _, row := range n.m.View().Nodes(region) {
		if n.gossip.State(string(row.ID)) == "dead" {
			dead = append(dead, row.ID)
		} else {
			alive = append(alive, row.ID)
		}
	}
	return append(alive, dead...)
}

// admit finds the seat that a join token gives. Its error doesn't tell a wrong secret from a token that is not there.
func admit(v *state.View, now time.Time, id gallery.TokenID, secret digest.Digest, request string) (gallery.Seat, error) {
	if t := v.JoinToken(id); t != nil && t.Hash == secret && now.Before(t.Expires) {
		return t.Seat, nil
	}
	if v.Request(request) != nil { // it joined, and asks again because the answer was lost
		return gallery.SeatStandby, nil
	}
	return "", &gallery.Error{Kind: gallery.ErrUnauthenticated, Op: "join", Message: "the join token is invalid, already used or expired; create one with loggia members join-token"}
}

// afterFounding lets a loop begin when this node knows of its cluster and is a member.
func (n *Node) afterFounding(loop func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for {
			v, watch := n.m.Watched()
			if v.Cluster() != nil && v.Node(n.id.Node) != nil {
				return loop(ctx)
			}
			if err := watch.Wait(ctx); err != nil {
				return nil
			}
		}
	}
}

// found puts a new cluster into its log, if this node founds one. Every step may be repeated: a crash in between is made good
// by the next start. Then it notes that the node has a log: without that it must never begin anew under its name (C2).
func (n *Node) found(ctx context.Context) error {
	wait := func() {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
		}
	}
	for n.id.Bootstrap && ctx.Err() == nil {
		err := n.foundOnce(ctx)
		if err == nil {
			break
		}
		n.log.Debug("the cluster is not bootstrapped yet", "error", err)
		wait()
	}
	return n.afterFounding(func(ctx context.Context) error {
		id := n.id
		if id.Began && !id.Bootstrap {
			return nil
		}
		id.Bootstrap, id.Began = false, true
		for ctx.Err() == nil {
			err := n.dir.Save(id)
			if err == nil {
				break
			}
			n.log.Warn("failed to save the node identity; retrying", "error", err)
			wait()
		}
		return nil
	})(ctx)
}

func (n *Node) foundOnce(ctx context.Context) error {
	leader, err := n.raft.WaitLeader(ctx)
	if err != nil {
		return err
	}
	if leader != n.id.Node {
		return nil // the cluster has grown beyond its founder
	}
	propose := func(c command.Command) error {
		res, err := n.reports.Propose(ctx, command.Header{Principal: "founder", Time: time.Now()}, c)
		if err != nil {
			return err
		}
		return res.Failure()
	}
	if n.m.View().Cluster() == nil {
		if err := n.refuseIfDialed(); err != nil {
			return err
		}
		c, err := n.newCluster()
		if err != nil {
			return err
		}
		if err := propose(&command.ClusterInit{Cluster: c}); err != nil && !errors.Is(err, gallery.ErrConflict) {
			return err
		}
	}
	v := n.m.View()
	if v.Node(n.id.Node) == nil {
		self := gallery.Node{ID: n.id.Node, Region: n.id.Region, Zone: n.opts.Zone, Address: n.opts.Advertise,
			GossipAddress: n.opts.Gossip.Advertise, Seat: gallery.SeatVoter, Version: n.version}
		if err := propose(&command.NodeJoin{Node: self}); err != nil {
			return err
		}
	}
	if len(v.AccessTokens()) > 0 {
		return nil
	}
	return n.firstToken(propose)
}

func (n *Node) newCluster() (gallery.Cluster, error) {
	sealed, err := n.dir.Sealed()
	if err != nil {
		return gallery.Cluster{}, fmt.Errorf("sealed CA key: %w", err)
	}
	_, _, ca, err := n.dir.Keys()
	if err != nil {
		return gallery.Cluster{}, err
	}
	return gallery.Cluster{ID: n.id.Cluster, Tenant: gallery.TenantID(newUUID()), Subscription: gallery.SubscriptionID(newUUID()),
		CACert: ca, CAKey: sealed, Generation: n.id.Generation, Version: n.versionLimit()}, nil
}
