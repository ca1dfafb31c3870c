// Package digests computes the digests of the versions that feeds hold, and commits them.
//
// The cluster state and gossip decide which node reads a version, so there is no lease. If two nodes disagree, both do
// the work and report equal digests. A node works on one version of each tenant, and the tenants take turns.
package digests

import (
	"context"
	"hash/crc32"
	"log/slog"
	"maps"
	"slices"
	"time"

	"loggia/api/fileserver"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/steady"
	"loggia/node/controller/schedule"
	"loggia/node/raftclient"
)

const (
	firstRetry   = time.Second
	lastRetry    = 10 * time.Minute
	pollInterval = 5 * time.Second // while work is pending, since gossip does not wake the loop
	idleInterval = time.Minute
	sliceBytes   = 64 << 20 // hashed for one tenant before the next one is served
)

type Options struct {
	Self    gallery.NodeID
	State   raftclient.State
	Nodes   schedule.Workforce
	Disks   fileserver.Versions
	Reports raftclient.Reporter
	Clock   steady.Source
	Log     *slog.Logger
}

// Controller runs on every node.
type Controller struct {
	o          Options
	sliceBytes int64
	jobs       map[gallery.TenantID]*job
}

func New(o Options) *Controller {
	return &Controller{o: o, sliceBytes: sliceBytes, jobs: map[gallery.TenantID]*job{}}
}

// Run works until ctx ends.
func (c *Controller) Run(ctx context.Context) error {
	return schedule.Reconciler{State: c.o.State, Step: c.step, Throttle: true}.Run(ctx)
}

// step hashes up to sliceBytes for each tenant that has work.
func (c *Controller) step(ctx context.Context, v *state.View) time.Duration {
	for tenant, j := range c.jobs {
		if !j.needed(v) {
			j.close()
			delete(c.jobs, tenant)
		}
	}

	due, wait := c.due(v)
	for tenant, rows := range due {
		if c.jobs[tenant] == nil {
			c.jobs[tenant] = newJob(v, c.mostUrgent(v, rows))
		}
	}
	if len(c.jobs) == 0 {
		return wait
	}

	wait = 0
	for _, tenant := range slices.Sorted(maps.Keys(c.jobs)) {
		j := c.jobs[tenant]
		done, err := j.advance(ctx, v, c.o.Disks, c.sliceBytes)
		if err == nil && !done {
			continue
		}

		j.close()
		delete(c.jobs, tenant)
		if err != nil && ctx.Err() == nil {
			c.o.Log.Warn("failed to compute the digests of a version", "version", j.row.Ref, "lun", j.file().LUN, "error", err)
		}
		if err := c.report(ctx, j.result(err)); err != nil {
			c.o.Log.Debug("the digests were rejected", "version", j.row.Ref, "error", err) // usually deleted or replaced
			wait = firstRetry
		}
	}
	return wait
}

// due returns the versions that this node should read now, and how long to wait if there are none.
func (c *Controller) due(v *state.View) (due map[gallery.TenantID][]*gallery.ImageVersion, wait time.Duration) {
	due = map[gallery.TenantID][]*gallery.ImageVersion{}
	wait = idleInterval
	for _, feed := range v.Feeds() {
		tenant := v.Gallery(feed.Gallery).Tenant
		for row := range v.FeedVersions(feed) {
			digests := v.FeedDigests(row.Ref)
			if digests.Complete() {
				continue
			}
			wait = min(wait, pollInterval)
			if !c.isOwner(v, row, digests) {
				continue
			}
			if left := c.retryIn(digests); left > 0 {
				wait = min(wait, left)
			} else {
				due[tenant] = append(due[tenant], row)
			}
		}
	}
	return due, wait
}

// mostUrgent prefers the versions that an alias names, and then the newest.
func (c *Controller) mostUrgent(v *state.View, due []*gallery.ImageVersion) *gallery.ImageVersion {
	slices.SortStableFunc(due, func(a, b *gallery.ImageVersion) int { return b.Created.Compare(a.Created) })
	region := v.Node(c.o.Self).Region
	aliased := slices.IndexFunc(due, func(row *gallery.ImageVersion) bool {
		return v.ChannelHolding(row.Ref) != nil || v.Latest(region, row.Ref.ImageRef) == row
	})
	return due[max(aliased, 0)]
}

// isOwner reports whether this node is the first candidate for a version, or the first whose stores are readable. A read
// of a store that hangs may never return, so the latter does not wait for the failure of the former.
func (c *Controller) isOwner(v *state.View, row *gallery.ImageVersion, failed *gallery.FeedDigests) bool {
	nodes := c.candidates(v, row, failed)
	if len(nodes) > 0 && nodes[0].ID == c.o.Self {
		return true
	}
	i := slices.IndexFunc(nodes, func(n *gallery.Node) bool { return isReadableIn(v, row, n.Region) })
	return i >= 0 && nodes[i].ID == c.o.Self
}

// isReadableIn reports whether a region has each disk of a version in a readable store. Damage does not count,
// because a read replaces damaged chunks from other replicas.
func isReadableIn(v *state.View, row *gallery.ImageVersion, region gallery.RegionName) bool {
	readable := func(r *gallery.Replica) bool {
		return r.Key.Region == region && v.Standing(r).In(state.Servable|state.Damaged|state.Remains)
	}
	lacks := func(d gallery.VersionDisk) bool { return !slices.ContainsFunc(v.ReplicasOfDisk(d.Disk), readable) }
	return !slices.ContainsFunc(row.Disks, lacks)
}

// candidates orders the live nodes of the regions that have a version. It starts in the home region, which has the data
// first, so that replication does not move running work. Each failure passes the work to the next node.
func (c *Controller) candidates(v *state.View, row *gallery.ImageVersion, failed *gallery.FeedDigests) []*gallery.Node {
	var home, others []*gallery.Node
	for _, region := range v.ServingRegions(row) {
		for _, node := range v.Nodes(region) {
			switch {
			case !c.o.Nodes.TakesWork(node.ID):
			case region == row.Location:
				home = append(home, node)
			default:
				others = append(others, node)
			}
		}
	}
	if len(home)+len(others) == 0 {
		return nil
	}
	pick := int(crc32.ChecksumIEEE([]byte(row.Disks[0].Disk))>>1) % max(len(home), 1)
	if failed != nil {
		pick += failed.Failures
	}
	nodes := append(home, others...)
	pick %= len(nodes)
	return slices.Concat(nodes[pick:], nodes[:pick])
}

func (c *Controller) retryIn(failed *gallery.FeedDigests) time.Duration {
	if failed == nil {
		return 0
	}
	delay := backoff.Policy{Base: firstRetry, Max: lastRetry}.Ceiling(failed.Failures - 1)
	if left := failed.Updated.Add(delay).Sub(c.o.Clock.Now()); left <= lastRetry { // more means that the clock was set back
		return left
	}
	return 0
}

// report keeps the result until a leader has applied or rejected it, so that an election does not cost a second pass.
func (c *Controller) report(ctx context.Context, digests gallery.FeedDigests) error {
	for ctx.Err() == nil {
		_, err := c.o.Reports.Report(ctx, &command.FeedDigests{Digests: digests})
		if kind := gallery.KindOf(err); err == nil || kind == gallery.ErrNotFound || kind == gallery.ErrInvalid {
			return err
		}
		c.o.Log.Debug("failed to commit digests; retrying", "version", digests.Version, "error", err)
		_ = backoff.Sleep(ctx, firstRetry) // the loop checks ctx
	}
	return ctx.Err()
}
