package node

import (
	"context"

	"golang.org/x/sync/errgroup"

	"loggia/api/authn"
	"loggia/api/azure"
	"loggia/gallery"
	"loggia/node/auth/access"
	"loggia/node/controller/backup"
	"loggia/node/controller/digests"
	"loggia/node/controller/leader"
	"loggia/node/controller/mirror"
	"loggia/node/controller/replication"
	"loggia/node/links"
	"loggia/node/service"
)

func (n *Node) newMirrorFinder() mirror.Finder {
	return mirror.Finder{Region: n.id.Region, State: n.machine, Web: n.web}
}

func (n *Node) newBackups(p *parts) (*backup.Scheduler, error) {
	return backup.New(backup.Options{
		Self:    n.id.Node,
		Config:  n.config.Backups,
		Stores:  n.config.Stores,
		TempDir: n.dir.Temp(),
		State:   n.machine,
		Reads:   n.reads,
		Source:  p.backupSource,
		Log:     n.logger("backups"),
	})
}

// controllers returns the loops of the controllers that do not belong to the region's data.
func (n *Node) controllers(p *parts) map[string]func(context.Context) error {
	feedDigests := digests.New(digests.Options{
		Self:    n.id.Node,
		State:   n.machine,
		Reports: n.proposer,
		Nodes:   n.roster,
		Disks:   p.files,
		Clock:   n.clock,
		Log:     n.logger("feeds"),
	})
	mirrorChecks := mirror.Checker{
		Finder:  p.mirrors,
		Self:    n.id.Node,
		Reports: n.proposer,
		Creator: mirrorCreator{p.rights.Access, p.services.Mirrors},
		Clock:   n.clock,
		Log:     n.logger("mirrors"),
	}
	return map[string]func(context.Context) error{
		"backups":         n.afterBootstrap(p.backups.Run),
		"backup exposure": n.afterBootstrap(p.exposure.Run),
		"feed digests":    n.afterBootstrap(feedDigests.Run),
		"mirrors":         n.afterBootstrap(mirrorChecks.Run),
	}
}

// lead runs the leader tasks whenever this node is the leader.
func (n *Node) lead(ctx context.Context, p *parts) error {
	tasks := leader.New(leader.Options{
		Self:      n.id.Node,
		State:     n.machine,
		Writer:    n.proposer,
		Raft:      seats{n.raft},
		Members:   members{n},
		Retention: p.services.Galleries,
		Lease:     replication.Lease,
		Clock:     n.clock,
		Log:       n.logger("upkeep"),
	})

	arm := p.arm
	arm.Log = n.logger("deployments")
	deployments := leader.Deployer{
		State:     n.machine,
		Templates: azure.NewRegistry(arm),
		Log:       arm.Log,
	}

	mirrorImports := mirror.Publisher{
		State:   n.machine,
		Reports: n.proposer,
		Creator: mirrorCreator{p.rights.Access, p.services.Mirrors},
	}

	handover := &links.Handover{Table: n.links, Raft: leadership{n}, Log: n.logger("raft")}

	serving := n.followingClusterTime(func(ctx context.Context) error {
		if err := n.dir.Check(n.id, n.machine.View().Cluster()); err != nil { // the tasks seal keys with the cluster secret
			return err
		}

		g, ctx := errgroup.WithContext(ctx)
		g.Go(func() error { return tasks.Lead(leader.Since(ctx, n.clock.Now())) })
		g.Go(func() error { return n.rotator().Run(ctx) })
		g.Go(func() error { return n.deliverActivity(ctx) })
		g.Go(func() error { return n.announceProblems(ctx) })
		g.Go(func() error { return deployments.Run(ctx) })
		g.Go(func() error { return mirrorImports.Run(ctx) })
		g.Go(func() error { return n.fleet.Lead(ctx) })
		g.Go(func() error { return handover.Lead(ctx) })
		return g.Wait()
	})
	return n.raft.raft.Lead(ctx, func(ctx context.Context) error {
		if n.floor.below() {
			if err := tasks.RaiseToFloor(ctx); err != nil {
				return err
			}
		}
		return serving(ctx)
	})
}

// members implements leader.Members.
type members struct{ n *Node }

func (m members) Understands(ctx context.Context, id gallery.NodeID) (uint32, error) {
	if id == m.n.id.Node {
		return m.n.versionLimit(), nil
	}
	return m.n.peers.Understands(ctx, id)
}

// mirrorCreator implements mirror.Creator.
type mirrorCreator struct {
	access  *access.Access
	mirrors *service.Mirrors
}

func (c mirrorCreator) MayImport(ctx context.Context, m *gallery.Mirror) error {
	creator, err := c.access.MirrorCreator(m)
	if err != nil {
		return err
	}
	return c.mirrors.MayImport(authn.With(ctx, creator), m.Image)
}

func (c mirrorCreator) Import(ctx context.Context, m *gallery.Mirror) error {
	creator, err := c.access.MirrorCreator(m)
	if err != nil {
		return err
	}
	return c.mirrors.Import(authn.With(ctx, creator), m)
}
