package machine_test

import (
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/digest"
)

type digestID = digest.Digest

// check verifies the invariants after one command, by recomputing them naively from the rows.
func (c *chaos) check(before, after *state.View, cmd command.Command) {
	c.t.Helper()
	for _, d := range after.Disks() {
		c.checkDisk(after, d)
		c.checkLast(before, after, d.ID, cmd)
	}
	c.checkResources(after)
	c.checkCollector(before, after, cmd)
	epochs := map[uint64]bool{}
	for _, name := range modelRegions {
		for _, r := range after.ReplicasOfRegion(name) {
			c.checkReplica(before, after, r)
			if r.Claim != nil {
				c.must(!epochs[r.Claim.Epoch], "two claims of epoch %d", r.Claim.Epoch)
				epochs[r.Claim.Epoch] = true
			}
		}
	}
}

func (c *chaos) must(ok bool, format string, args ...any) {
	c.t.Helper()
	if !ok {
		c.t.Fatalf("entry %d: "+format, append([]any{c.index}, args...)...)
	}
}

// checkDisk compares the replica rows of a disk with what its versions and snapshots request.
func (c *chaos) checkDisk(v *state.View, d *gallery.Disk) {
	versions, rows := v.VersionsOfDisk(d.ID), v.ReplicasOfDisk(d.ID)
	snapshots := v.SnapshotsOfDisk(d.ID)
	if len(versions)+len(snapshots) == 0 {
		owned := slices.ContainsFunc(v.Uploads(), func(u *gallery.Upload) bool { return u.Disk == d.ID })
		c.must(owned, "disk %s belongs to nothing", d.ID)
		return
	}
	want := map[gallery.ReplicaKey]bool{}
	for _, s := range snapshots {
		want[gallery.ReplicaKey{Disk: d.ID, Region: s.Location, Slot: 1}] = true
	}
	for _, x := range versions {
		if len(x.Imports) > 0 {
			continue
		}
		for _, t := range x.Publishing.Targets() {
			for _, n := range gallery.SlotNumbers(t.StorageClass, t.ReplicaCount) {
				want[gallery.ReplicaKey{Disk: d.ID, Region: t.Region, Slot: n}] = true
			}
		}
	}
	whole := slices.ContainsFunc(rows, (*gallery.Replica).Whole)
	completed := slices.ContainsFunc(rows, func(r *gallery.Replica) bool {
		return r.State == gallery.ReplicaCompleted && r.Reason != gallery.ReasonDamaged && v.Readable(r)
	})
	for _, r := range rows {
		c.must(r.Key.IsMove() || want[r.Key] != (r.State == gallery.ReplicaRetiring), "%s is %s and wanted %t", r.Key, r.State, want[r.Key])
		c.must(r.State != gallery.ReplicaRetiring || !completed, "%s is still Retiring although another replica is Completed", r.Key)
		c.must(!whole || r.Reason != gallery.ReasonNoSource, "%s has reason NoSource although a complete replica exists", r.Key)
		c.must(whole || r.Claim != nil || r.Reason == gallery.ReasonNoSource, "%s has reason %q, want NoSource", r.Key, r.Reason)
		delete(want, r.Key)
	}
	c.must(len(want) == 0, "desired replicas without a row: %v", want)
}

// checkLast verifies D11: a disk keeps a complete replica, unless the command reports a loss.
func (c *chaos) checkLast(before, after *state.View, d gallery.DiskID, cmd command.Command) {
	switch x := cmd.(type) {
	case *command.ReplicaMarkLost:
		if !x.Spare {
			return
		}
	case *command.StoreRemove:
		if x.Lost {
			return
		}
	}
	had := slices.ContainsFunc(before.ReplicasOfDisk(d), (*gallery.Replica).Whole)
	has := slices.ContainsFunc(after.ReplicasOfDisk(d), (*gallery.Replica).Whole)
	c.must(!had || has, "%s removed the last complete replica of %s", cmd.Kind(), d)
}

// highestPriority returns the highest priority among the versions and snapshots that request a replica. Snapshots have
// normal priority.
func highestPriority(v *state.View, r *gallery.Replica) gallery.Priority {
	if r.State == gallery.ReplicaRetiring {
		return r.Priority // nothing requests it any more
	}
	var priorities []gallery.Priority
	for _, x := range v.VersionsOfDisk(r.Key.Disk) {
		t, ok := x.Publishing.Target(r.Key.Region)
		if ok && len(x.Imports) == 0 && x.Publishing.ReplicasIn(t.Region, gallery.ClassOfSlot(r.Key.Slot)) > 0 {
			priorities = append(priorities, t.Priority)
		}
	}
	for _, s := range v.SnapshotsOfDisk(r.Key.Disk) {
		if s.Location == r.Key.Region && slices.Contains(gallery.SlotNumbers(gallery.StandardLRS, gallery.MaxReplicas), r.Key.Slot) {
			priorities = append(priorities, "")
		}
	}
	out := gallery.PriorityLow
	for _, p := range priorities {
		if p.Rank() > out.Rank() {
			out = p
		}
	}
	if out == gallery.PriorityNormal || len(priorities) == 0 {
		out = ""
	}
	return out
}

func (c *chaos) checkReplica(before, after *state.View, r *gallery.Replica) {
	c.must(after.Disk(r.Key.Disk) != nil, "%s has no disk", r.Key)
	c.must(r.Store == "" || after.Store(r.Store) != nil && after.Store(r.Store).Region == r.Key.Region, "%s is not in a store of its region", r.Key)
	c.must(r.Store != "" || !r.Whole() && r.Claim == nil, "%s is %s without a store", r.Key, r.State)
	c.must((r.State == gallery.ReplicaReplicating) == (r.Claim != nil), "%s is %s, claim %v", r.Key, r.State, r.Claim)
	if r.Key.IsMove() {
		from := after.Replica(r.Key.Final())
		c.must(!r.Whole() && from != nil && from.Whole(), "move %s has no complete original", r.Key)
		c.must(after.Store(from.Store).Draining || r.Spreading && r.Store != from.Store, "move %s has no purpose", r.Key)
	} else if r.Whole() && after.Store(r.Store).Draining {
		c.must(after.Replica(r.Key.Move()) != nil, "%s stays on a draining store", r.Key)
	}
	if was := before.Replica(r.Key); !r.Whole() && r.Store != "" && (was == nil || was.Store != r.Store) {
		c.must(after.Store(r.Store).AcceptsReplicas(), "%s was placed on an unserved or draining store", r.Key)
	}
	c.must(r.Key.IsMove() || r.Priority == highestPriority(after, r), "%s has the priority %q", r.Key, r.Priority)
	c.must(r.Paused == nil || !r.Whole(), "%s is complete and paused", r.Key)
	if r.Claim == nil {
		return
	}
	if was := before.Replica(r.Key); was != nil && before.PauseOf(was) != nil && after.PauseOf(r) != nil {
		c.must(was.Claim != nil && was.Claim.Epoch == r.Claim.Epoch, "%s was claimed while it is paused", r.Key)
	}
	n := after.Node(r.Claim.Node)
	c.must(n != nil && n.Region == r.Key.Region, "%s is claimed by a node of another region", r.Key)
	c.must(!slices.Contains(r.Claim.Predecessors, r.Claim.Epoch), "%s: a claim is its own predecessor", r.Key)
	if was := before.Replica(r.Key); was != nil && was.Claim != nil && was.Claim.Epoch == r.Claim.Epoch {
		p, q := was.Progress, r.Progress
		c.must(q.Sent >= p.Sent && q.Total >= p.Total && (p.Total != q.Total || q.Left <= p.Left), "%s: progress %v after %v", r.Key, q, p)
	}
}

// checkCollector verifies that deletions are safe (D2, D5). A deletion list is committed only if the mark included
// every completion, and its keys are deleted only after all older leases have ended.
func (c *chaos) checkCollector(before, after *state.View, cmd command.Command) {
	switch x := cmd.(type) {
	case *command.RepositoryCondemn:
		was := before.Repository(x.Repository)
		c.must(was.Claim != nil && was.Claim.Epoch == x.Claim, "condemned under claim %d, the live one is %v", x.Claim, was.Claim)
		c.must(was.Changed <= x.Marked, "condemned with a mark of %d, changed at %d", x.Marked, was.Changed)
		c.must(!before.Cluster().CollectionOff, "condemned while collection is off")
	case *command.RepositorySweep:
		r := after.Repository(x.Repository)
		c.must(!after.Meta().Time.Before(r.Condemned.Time.Add(x.Grace)), "swept within the grace time")
		for _, p := range after.ReplicasOfStore(r.Key.Store) {
			c.must(p.Repository() != r.Key || p.Claim == nil || p.Claim.Epoch > x.Epoch || after.Meta().Time.After(p.Claim.Deadline), "%s has a lease that predates the sweep's deletion list", p.Key)
		}
	case *command.ReplicaComplete:
		r := before.Replica(x.Replica)
		c.must(x.RepositoryEpoch == before.Repository(r.Repository()).Epoch, "%s completed over an old epoch", x.Replica)
		c.must(after.Repository(r.Repository()).Changed == c.index, "%s completed and its repository has not changed", x.Replica)
	}
}
