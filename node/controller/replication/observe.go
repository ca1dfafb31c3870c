package replication

import (
	"cmp"
	"hash/fnv"
	"math"
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/waitmeter"
	"loggia/node/controller/schedule"
	"loggia/node/links"
	"loggia/node/status"
)

const (
	// sourcePollInterval is how often a replica without a source is rechecked, since a region may come back.
	sourcePollInterval = 30 * time.Second
	// evictionTime is how long a replica stays at the end of the queue after its job was stopped for making no progress.
	evictionTime = 2 * time.Minute
	// reindexTimeout is how long a replica waits for the index of its repository.
	reindexTimeout = 10 * time.Minute
)

// history is what the loop remembers about an incomplete replica between steps.
type history struct {
	offered       time.Time // since when it is left to other nodes
	reindexUntil  time.Time
	evictedUntil  time.Time
	noSourceUntil time.Time // when to look for a source again
	linksDown     bool      // at the last step
	linkReturned  bool      // since its last job started
	lackedSpace   bool      // since then
	retryAt       time.Time // the end of the last backoff that was seen
	shortBackoff  bool      // that backoff was short
	tieBreak      uint64
	need          spaceNeed
	receipts      receipts
}

// observer collects the input of one decision from the cluster state, the table of links and the jobs. Loop.mu is held.
type observer struct {
	*Loop
	v         *state.View
	now       time.Time
	next      time.Time // when the decision can change without an event
	backlog   *backlog
	others    []gallery.NodeID // the region's other live nodes
	reached   map[gallery.RegionName]bool
	targets   map[gallery.RepositoryKey]targetState
	storeIdle map[gallery.StoreID]time.Duration // for which jobs have waited for each store, and it has completed nothing
}

// observe returns the input of decide, and when it must be collected again at the latest.
func (l *Loop) observe(v *state.View, now time.Time) (situation, time.Time) {
	o := &observer{Loop: l, v: v, now: now, next: now.Add(time.Minute)}
	o.backlog = newBacklog(v, l.o.Region)
	o.reached = map[gallery.RegionName]bool{}
	o.targets = map[gallery.RepositoryKey]targetState{}
	s := situation{maxJobs: maxJobs(l.o.Pool), inboundLimit: slices.ContainsFunc(v.Limits(), l.limitsAllLinks)}
	s.packsWanted = l.o.Pool.Contended()
	o.storeIdle = l.storeIdleTimes()
	for _, n := range v.Nodes(l.o.Region) {
		if n.ID != l.o.Self && n.Seat != gallery.SeatWitness && l.o.Nodes.Alive(n.ID) {
			o.others = append(o.others, n.ID)
			leases := len(v.ReplicasOfNode(n.ID))
			s.otherNodes = append(s.otherNodes, leases)
			if n.ID < l.o.Self {
				s.lowerNodes = append(s.lowerNodes, leases)
			}
		}
	}

	histories := map[gallery.ReplicaKey]*history{}
	for _, row := range v.ReplicasOfRegion(l.o.Region) {
		if row.Whole() {
			continue
		}
		if v.PauseOf(row) != nil {
			if old := l.histories[row.Key]; old != nil {
				histories[row.Key] = &history{receipts: old.receipts} // its packs outlast the pause
			}
			continue
		}
		histories[row.Key] = cmp.Or(l.histories[row.Key], &history{})
		switch r := o.demand(row, histories[row.Key]); {
		case r == nil:
		case r.phase == retrying:
			s.retrying = append(s.retrying, r)
		default:
			s.demands = append(s.demands, r)
		}
	}
	l.histories = histories
	return s, o.next
}

func (l *Loop) limitsAllLinks(limit *gallery.Limit) bool {
	return limit.Key == gallery.LimitKey{To: l.o.Region} || limit.Key == gallery.LimitKey{ToNode: l.o.Self}
}

// targetState is what the replicas of one repository have in common.
type targetState struct {
	storeDown   bool
	substituted bool // see stores.RepositoryCache.Substitute
	fencedUntil time.Time
}

func (o *observer) target(row *gallery.Replica) targetState {
	t, known := o.targets[row.Repository()]
	if known {
		return t
	}
	t.fencedUntil = o.v.Repository(row.Repository()).FencedUntil
	t.substituted = o.o.Repos.Substitute(row.Store) != ""
	t.storeDown = o.o.Repos.Down(row.Store) != nil
	if store := o.v.Store(row.Store); store != nil && store.State == gallery.StoreOK && o.o.Repos.Unwritable(row.Store) {
		t.storeDown = true // another node can write to it
	}
	o.targets[row.Repository()] = t
	return t
}

// demand describes a replica. It returns nil for one that has no job, and that this node cannot start now or soon.
func (o *observer) demand(row *gallery.Replica, h *history) *demand {
	if h.tieBreak == 0 {
		h.tieBreak = o.tieBreaker(row)
	}
	r := &demand{key: row.Key, wanted: row.Wanted, tieBreak: h.tieBreak, storeDown: o.target(row).storeDown}
	if o.jobs[row.Key] == nil && row.Claim == nil && o.storeIdle[row.Store] >= storeTimeout {
		r.storeDown = true // nothing should wait for a replica that would only join the hanging jobs
	}
	r.ownOutage = r.storeDown && len(o.others) > 0 && o.v.Readable(row)
	complete := status.CompleteReplicas(o.v, row.Key.Disk, o.o.Region)
	r.links, r.linksDown = o.links(complete)
	r.handOver = r.storeDown && len(o.others) > 0 || r.linksDown && slices.ContainsFunc(r.links, o.othersMayReach)
	if h.linksDown && !r.linksDown {
		*h = history{linkReturned: true, reindexUntil: h.reindexUntil, need: h.need, receipts: h.receipts}
		if m := o.measurements[row.Key]; m != nil {
			m.failures = 0
		}
	}
	h.linksDown = r.linksDown
	r.received = h.receipts.update(row, o.jobs[row.Key])

	switch j := o.jobs[row.Key]; {
	case row.Claim != nil && row.Claim.Node != o.o.Self:
		r.phase = elsewhere
		r.epoch = row.Claim.Epoch
		r.linksDown = r.linksDown || !slices.Contains(o.others, row.Claim.Node)
		h.offered = time.Time{}
	case j != nil:
		o.describeJob(r, j)
	case o.isDue(row, h):
		r.leased = row.Claim != nil
		r.evicted = h.evictedUntil.After(o.now)
		r.after = o.backlog.newerReleases(row)
		if status.AwaitsReindex(o.v, row) {
			h.reindexUntil = cmp.Or(h.reindexUntil, o.now.Add(reindexTimeout))
			r.reindexing = h.reindexUntil.After(o.now)
		}
		if !h.offered.IsZero() {
			r.offered = o.now.Sub(h.offered).Abs()
		}
	case r.received > 0 && o.o.Repos.Has(row.Store) && h.retriesSoon(row, o.now):
		r.phase = retrying
	default:
		return nil
	}

	r.rank = o.backlog.rank(row)
	r.release = o.backlog.isRelease(row)
	r.fix = o.backlog.isFix(row)
	r.created = o.backlog.created(row)
	r.target = row.Repository()
	var stored int64
	if disk := o.v.Disk(row.Key.Disk); disk != nil {
		stored = disk.MaxTransfer()
	}
	o.describeMissing(r, row, stored)
	o.describeSpace(r, row, h, stored)
	return r
}

// describeFailure fills in whether a replica's measurement has failed recently, and whether it may be repeated.
func (o *observer) describeFailure(r *demand, m *measurement) {
	until := m.failedAt.Add(unmeasurableTime)
	if m.failures == 0 || !until.After(o.now) {
		return
	}
	r.unmeasurable = true
	if retryAt := m.failedAt.Add(measureBackoff.Ceiling(m.failures - 1)); retryAt.After(o.now) {
		until = retryAt
	} else {
		r.remeasurable = !r.missing.done
	}
	earliest(&o.next, until)
}

// describeMissing fills in how much data a replica lacks, given MaxTransfer of its disk.
func (o *observer) describeMissing(r *demand, row *gallery.Replica, stored int64) {
	if m := o.measurements[row.Key]; m != nil {
		r.missing = m.missing
		o.describeFailure(r, m)
	}
	r.smallDisk = stored < smallDiskBytes
	r.size = stored
	if r.missing.whole {
		r.size = r.missing.bytes
	}

	progress := row.Progress
	var undurable int64
	if j := o.jobs[row.Key]; j != nil {
		progress, undurable = j.unsaved()
	} else if r.phase == waiting && progress.Total > 0 && len(row.Tried) == 0 {
		progress = gallery.Progress{} // of a replica that was lost since
	}
	r.most = max(0, r.size-progress.Sent)
	if progress.Total > 0 {
		r.most = min(r.most, progress.Left)
	}
	r.least = r.most
	if !r.missing.done {
		r.least = min(r.most, max(0, r.missing.bytes-progress.Sent))
	}
	r.least += undurable
	r.most += undurable
}

func (o *observer) describeJob(r *demand, j *job) {
	r.phase = running
	if j.stopped != nil && j.stopped != errMoved { // after errMoved it starts again at once, and keeps its slots until then
		r.phase = stopping
	}
	r.manyTries = len(j.row.Tried) >= gallery.MaxPredecessors/2
	r.handOver = r.handOver && !j.startedBlocked // the other nodes have had their chance

	j.mu.Lock()
	defer j.mu.Unlock()
	r.epoch = cmp.Or(j.claim, math.MaxUint64)
	r.finishing = j.last.Total > 0 && j.last.Left == 0
	var store waitmeter.Reading
	if j.tracked != nil {
		store = j.tracked.Store.Read()
	}
	r.storeBound = store.Mostly
	r.storeIdle = min(store.Current, o.storeIdle[j.row.Store])
	r.holdsPacks = store.Waiting && j.writer != nil && j.writer.Undurable() > 0
	if !j.advanced.IsZero() {
		r.idle = min(time.Since(j.advanced), time.Since(store.Ended))
	}
	if r.idle >= stallTime {
		earliest(&o.next, o.now.Add(stallTime/2))
		return
	}
	earliest(&o.next, o.now.Add(stallTime-r.idle))
	if j.last.Sent > 0 { // data is arriving, whatever the table says
		r.linksDown = false
		r.storeDown = r.storeDown && r.storeIdle >= stallTime
	}
}

// isDue reports whether this node may start a replica now. The return of a link ends the backoff that its failure caused.
func (o *observer) isDue(row *gallery.Replica, h *history) bool {
	// During the fence of a garbage collection, a job would only repeat a completion that is rejected.
	if until := o.target(row).fencedUntil; until.After(o.now) {
		earliest(&o.next, until)
		return false
	}
	if row.Claim == nil && o.target(row).substituted {
		earliest(&o.next, o.now.Add(schedule.SubstitutePoll))
		return false
	}

	lackedSource := row.Reason == gallery.ReasonNoSource || row.Reason == gallery.ReasonUnreachable
	switch awaitsSpace, spaceFreed := o.awaitsSpace(row, h); {
	case !o.o.Repos.Has(row.Store), awaitsSpace:
		return false
	case row.Claim != nil, spaceFreed:
		return true
	case row.NextRetry.After(o.now) && !(lackedSource && h.linkReturned):
		earliest(&o.next, row.NextRetry)
		return false
	case !lackedSource:
		return true
	}

	// Without a source, a job would only commit the same failure again.
	if !h.noSourceUntil.After(o.now) {
		if disk := o.v.Disk(row.Key.Disk); disk == nil || len(o.o.Sources.Of(o.v, disk, row.Key)) > 0 {
			return true
		}
		h.noSourceUntil = o.now.Add(sourcePollInterval)
	}
	earliest(&o.next, h.noSourceUntil)
	return false
}

// links returns the regions that can supply a disk, given its complete replicas. If this node reaches none, it returns all.
func (o *observer) links(complete []*gallery.Replica) (regions []gallery.RegionName, down bool) {
	var healthy, reached, all []gallery.RegionName
	add := func(list *[]gallery.RegionName, region gallery.RegionName) {
		if !slices.Contains(*list, region) {
			*list = append(*list, region)
		}
	}
	for _, r := range complete {
		region := r.Key.Region
		switch {
		case !o.o.Repos.Has(r.Store) && !o.reaches(region):
			add(&all, region)
		case !o.v.Standing(r).In(state.Reachable):
			add(&reached, region)
		case region == o.o.Region:
			return []gallery.RegionName{region}, false
		default:
			add(&healthy, region)
		}
	}
	switch {
	case len(healthy) > 0:
		return healthy, false
	case len(reached) > 0:
		return reached, false
	}
	return all, true
}

// reaches reports whether this node reaches another node in a region.
func (o *observer) reaches(region gallery.RegionName) bool {
	reached, known := o.reached[region]
	if !known {
		reached = slices.ContainsFunc(storageNodes(o.v, region), func(n *gallery.Node) bool {
			return n.ID != o.o.Self && o.o.Nodes.Reaches(n.ID)
		})
		o.reached[region] = reached
	}
	return reached
}

// othersMayReach reports whether another node of this region has a link to a region that is not known to be down.
func (o *observer) othersMayReach(region gallery.RegionName) bool {
	return slices.ContainsFunc(o.others, func(from gallery.NodeID) bool {
		return slices.ContainsFunc(storageNodes(o.v, region), func(to *gallery.Node) bool {
			return o.o.Nodes.Alive(to.ID) && o.o.Links.Link(from, to.ID).State != links.Down
		})
	})
}

// tieBreaker orders replicas differently on each node, so that the nodes do not all compete for the same one.
func (l *Loop) tieBreaker(r *gallery.Replica) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(string(l.o.Self) + r.Key.String())) // never fails
	return h.Sum64()
}

func earliest(next *time.Time, t time.Time) {
	if t.Before(*next) {
		*next = t
	}
}
