package node

import (
	"context"
	"log/slog"

	"loggia/api/azure"
	"loggia/api/sas"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/auth/access"
	"loggia/node/auth/tokens"
	"loggia/node/controller/backup"
	"loggia/node/controller/importer"
	"loggia/node/controller/mirror"
	"loggia/node/data/bases"
	"loggia/node/data/download"
	"loggia/node/data/usage"
	"loggia/node/links"
	"loggia/node/member"
	"loggia/node/recovery"
	"loggia/node/service"
	"loggia/node/status"
)

// parts are the components that the APIs and the background loops share. Each depends only on those above it.
type parts struct {
	rights       access.Rights   // authentication and permissions
	tokens       *tokens.Service // logins
	signer       *sas.Signer     // SAS and download URLs
	mirrors      mirror.Finder
	observed     *status.ObservedState // the cluster state for display
	services     service.Services      // the use cases behind every API
	region       *regional             // stores, uploads, downloads, replication, GC and scrubs
	files        *download.Files       // disks as files
	meter        *usage.Meter          // how much this node's stores hold
	board        *status.Board
	backupSource recovery.BackupSource
	arm          azure.Options // shared by the API and the deployer, which have one memory budget for templates
	backups      *backup.Scheduler
	exposure     *backup.Exposure
}

// assemble builds and starts all components that depend on Raft, the node's listener and gossip.
func (n *Node) assemble() error {
	p, err := n.newParts()
	if err != nil {
		return err
	}
	n.registerMetrics(p)
	clients, err := n.clientAPI(p)
	if err != nil {
		return err
	}
	n.serve(clients, n.serveStoredBytes(p.meter, n.peerAPI(p.region, clients)))
	// A node that starts or stops must not seem to run behind a closed port.
	n.gossip.AnswerHails(true)
	n.life.onStop("hails", func(context.Context) error { n.gossip.AnswerHails(false); return nil })

	loops := map[string]func(context.Context) error{
		"founding":          n.finishBootstrap,
		"certificate":       n.maintainCertificates,
		"gossip":            n.maintainGossip,
		"discovery":         n.directory.Run,
		"warm":              n.keepWarm,
		"pings":             links.Pinger{Table: n.links, Cluster: leadership{n}, Peers: n.peers, RTT: n.config.Cluster.RTT}.Run,
		"inquiry":           func(ctx context.Context) error { return n.roster.Inquire(ctx, n.peers) },
		"hash":              n.checkStateHashes,
		"report":            n.reportSelf,
		"floor":             n.floor.watch,
		"catching up":       n.afterBootstrap(p.region.catchUp),
		"health":            n.floor.after(machineHealth{node: n, backups: p.backups}.report),
		"problems":          n.monitor.Run,
		"link tests":        n.progress.testLinks,
		"version hold":      n.warnOfLateHold,
		"activity log":      n.activity.Run,
		"activity recorder": n.floor.after(n.recorder.Run),
		"download counts":   n.floor.after(n.downloads.Run),
		"uploads":           n.floor.after(p.region.uploads.Run),
		"hosts":             n.floor.after(n.fleet.Run),
		"upkeep":            n.afterHistoryCheck(func(ctx context.Context) error { return n.lead(ctx, p) }),
	}
	for name, loop := range n.controllers(p) {
		loops[name] = n.floor.after(n.afterHistoryCheck(loop))
	}
	loops["impairment"] = func(ctx context.Context) error { return n.advertiseImpairment(ctx, p.region.repos) }
	for name, loop := range p.region.loops() {
		loops[name] = n.floor.after(n.afterBootstrap(loop))
	}
	n.background(loops)
	return nil
}

// newParts builds the components in the order of their dependencies. Nothing runs yet.
func (n *Node) newParts() (_ *parts, err error) {
	p := &parts{}
	n.roster = member.Roster{Self: n.id.Node, State: n.machine, Gossip: n.gossip, Links: n.links, Inquiry: &member.Inquiry{}}
	p.rights, p.tokens = n.access()
	if p.signer, err = sas.NewSigner(n.id.Secret); err != nil {
		return nil, err
	}
	n.openActivity()
	n.fleet = n.newFleet()
	keys, err := n.newKeyring()
	if err != nil {
		return nil, err
	}
	n.diskCache = n.newDiskCache()
	n.web, err = importer.NewWeb(n.config.Imports, n.defaultSubscription, n.world.Network.Dial, n.diskCache.Space())
	if err != nil {
		return nil, err
	}
	n.life.onStop("imports", func(context.Context) error { return n.web.Close() })
	p.mirrors = n.newMirrorFinder()
	p.observed = &status.ObservedState{
		Self:  n.id.Node,
		State: n.machine,
		Raft:  n.raft,
		Nodes: n.roster,
	}
	live := status.NewRegistry(steady.System{})
	transfers := &status.Transfers{
		Self:  n.id.Node,
		State: p.observed,
		Own:   live,
		Peers: n.peers,
		Nodes: n.roster,
		Clock: n.clock,
	}
	manifests := &bases.InStores{State: n.machine}
	p.services = service.New(service.Options{
		State:         p.observed,
		Reads:         n.reads,
		Log:           n.proposer,
		Cluster:       clusterControl{log: n.raft, roster: n.roster},
		Access:        p.rights,
		ClusterSecret: n.id.Secret,
		Signer:        p.signer,
		Keys:          keys,
		Mirrors:       p.mirrors,
		Transfers:     transfers,
		Fleet:         n.fleet,
		Activity:      n.activity,
		Downloads:     n.activityPeers(),
		Destinations:  n.activityDestinations(),
		Manifests:     manifests,
	})
	if p.region, err = n.newRegional(p.rights, p.services, keys, live); err != nil {
		return nil, err
	}
	p.observed.Stores = p.region.repos // set late, because the repositories depend on the services
	manifests.Repos = p.region.repos
	n.stores, p.files = p.region.manager, download.NewFiles(p.region.reader)
	n.reader = p.region.reader
	n.meterStores(p)
	p.backupSource = recovery.BackupSource{
		Machine:  n.machine,
		Activity: n.activity,
		Reads:    n.reads,
		Secrets:  recovery.Secrets{Cluster: n.id.Cluster, Secret: n.id.Secret, Gossip: n.id.Gossip},
	}
	if p.backups, err = n.newBackups(p); err != nil {
		return p, err
	}
	p.exposure = backup.NewExposure(p.backups)
	n.monitor = n.newMonitor(p)
	p.board = status.New(status.Options{
		Self:      n.id.Node,
		Region:    n.id.Region,
		Version:   n.version,
		State:     p.observed,
		Barrier:   p.services.Reads,
		Metadata:  p.services.Cluster,
		Versions:  p.services.Galleries,
		Transfers: transfers,
		Problems:  n.monitor,
		Node:      n,
		Raft:      n.raft,
		Roster:    n.roster,
		Reader:    p.region.reader,
		Serving:   servingSettings{n, p.region.manager},
		Peers:     n.peers,
		Clock:     n.clock,

		MakesBackups: n.config.Backups.Enabled(),
	})
	p.arm = azure.Options{
		TemplateMemory: azure.NewTemplateMemory(n.limits),
		TemplateBodies: n.limits.TemplateBodies,
		Services:       p.services.ForARM(),
		Access:         p.rights.Access,
		Verifier:       p.rights.Access,
		Clock:          steady.System{},
		Record:         n.recordActivity,
	}
	return p, nil
}

func (n *Node) defaultSubscription() gallery.SubscriptionID {
	if c := n.machine.View().Cluster(); c != nil {
		return c.Subscription
	}
	return ""
}

// logger returns the logger of a component.
func (n *Node) logger(component string) *slog.Logger { return n.log.With("component", component) }
