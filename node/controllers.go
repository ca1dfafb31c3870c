package node

import (
	"context"

	"golang.org/x/sync/errgroup"

	"loggia/api/azure"
	"loggia/node/controller/backup"
	"loggia/node/controller/deployer"
	"loggia/node/controller/digests"
	"loggia/node/controller/leader"
	"loggia/node/controller/mirror"
	"loggia/node/controller/replication"
)

func (n *Node) newMirrorFinder() mirror.Finder {
	return mirror.Finder{Region: n.id.Region, State: n.machine.View, Web: func() mirror.Web { return n.web.Client() }}
}

func (n *Node) newBackups(p *parts) (*backup.Scheduler, error) {
	return backup.New(backup.Options{
		Self:    n.id.Node,
		Config:  n.config.Backups,
		TempDir: n.dir.Temp(),
		State:   n.machine.View,
		Backup:  p.backup.Backup,
		Log:     n.logger("backups"),
	})
}

// controllers returns the loops of the controllers that do not belong to the region's data.
func (n *Node) controllers(p *parts) map[string]func(context.Context) error {
	feedDigests := digests.New(digests.Options{
		Self:    n.id.Node,
		Watched: n.machine.Watched,
		Alive:   p.region.alive,
		Disks:   p.files,
		Report:  n.proposer.Report,
		Now:     n.clock.Now,
		Log:     n.logger("feeds"),
	})
	mirrorChecks, mirrorImports := n.newMirrors(p.mirrors, p.services.Mirrors, p.rights.Access)
	return map[string]func(context.Context) error{
		"backups":      n.afterBootstrap(p.backups.Run),
		"feed digests": n.afterBootstrap(feedDigests.Run),
		"mirrors":      n.afterBootstrap(mirrorChecks.Run),
		"upkeep":       func(ctx context.Context) error { return n.lead(ctx, p, mirrorImports) },
	}
}

// lead runs the leader tasks whenever this node is the leader.
func (n *Node) lead(ctx context.Context, p *parts, mirrors mirror.Publisher) error {
	tasks := leader.New(leader.Options{
		Self:        n.id.Node,
		Watched:     n.machine.Watched,
		Log:         n.proposer,
		Raft:        seats{n.raft},
		Lease:       replication.Lease,
		Understands: n.understands,
		ExpiryHeld:  n.proposer.ExpiryHeld,
		Retention:   p.services.Galleries.EnforceRetention,
		Now:         n.clock.Now,
		Logger:      n.logger("upkeep"),
	})
	arm := p.arm
	arm.Log = n.logger("deployments")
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
