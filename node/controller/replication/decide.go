package replication

import (
	"cmp"
	"slices"
	"time"

	"loggia/gallery"
)

const (
	// linkSlots is how many jobs that make progress may use one link. The second keeps the link busy while the first compares
	// or commits. As many stalled jobs may stay beside them, since most stalls end by themselves.
	linkSlots = 2
	// handoffDelay is how long a node leaves a replica to a less busy node of its region.
	handoffDelay = 3 * time.Second
	// blockedHandoffDelay is how long it leaves a replica that it probably cannot copy to an idle node.
	blockedHandoffDelay = 10 * time.Second
	// maxFollowers is how many replicas on a link may be found to wait for shared data before the search for an unrelated one
	// ends. Each completion can make them need a new measurement.
	maxFollowers = 4
)

// situation is the input of decide.
type situation struct {
	demands      []*demand
	retrying     []*demand // in a short backoff; they cannot start, but others may wait for their data
	maxJobs      int       // that fit into the node's memory
	inboundLimit bool      // one bandwidth limit covers all links from other regions
	packsWanted  bool      // some work waits for the pool of packs
	otherNodes   []int     // the number of leases of each other live node of the region
	lowerNodes   []int     // the same for those among them that have a lower ID, and so win a tie
}

// decision is the output of decide. Each waiting replica is in either start or waits, in the order of the queue.
type decision struct {
	start   []*demand
	stop    map[gallery.ReplicaKey]error
	waits   []wait
	measure []*demand // whose missing data would change the decision, the most urgent first
}

// decide chooses the jobs that this node starts and stops, and says why the other replicas wait. It is a pure function.
// It visits the replicas from the most to the least urgent, and gives each what those before it have left.
func decide(s situation) decision {
	p := &planner{
		situation:   s,
		decision:    decision{stop: map[gallery.ReplicaKey]error{}},
		byKey:       make(map[gallery.ReplicaKey]*demand, len(s.demands)),
		firstOfDisk: map[gallery.DiskID]*demand{},
		queued:      map[gallery.RegionName]int{},
		followers:   map[gallery.RegionName]int{},
		trailing:    map[*demand]bool{},
		resumes:     map[*demand]bool{},
	}
	queue := slices.SortedFunc(slices.Values(s.demands), compareUrgency)
	for _, r := range queue {
		p.index(r)
	}
	p.findInterrupted(queue)

	for _, r := range queue {
		switch r.phase {
		case waiting:
			p.visitWaiting(r)
		case running:
			p.visitRunning(r)
		case elsewhere:
			p.ahead = append(p.ahead, r)
		}
	}
	p.dropHangingWrites(queue)
	p.listMeasurements()
	return p.decision
}

// compareUrgency orders the queue. Within a rank, jobs come first, so that equals never interrupt each other.
func compareUrgency(a, b *demand) int {
	return cmp.Or(
		trueFirst(!a.deferred(), !b.deferred()),
		cmp.Compare(b.rank, a.rank),
		trueFirst(a.active(), b.active()),
		cmp.Compare(a.epoch, b.epoch),
		trueFirst(a.release, b.release),
		a.wanted.Compare(b.wanted),
		cmp.Compare(a.tieBreak, b.tieBreak),
	)
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// planner is the working state of one call of decide.
type planner struct {
	situation
	decision

	byKey       map[gallery.ReplicaKey]*demand
	firstOfDisk map[gallery.DiskID]*demand // the one replica that fetches the disk from other regions
	jobs        []*demand                  // of this node, after the decisions so far
	ahead       []*demand                  // the visited replicas that have a job on any node, or keep a slot while they are measured
	queued      map[gallery.RegionName]int // the visited replicas that wait for a slot, by link
	followers   map[gallery.RegionName]int // and those that wait for shared data
	interrupted []*demand
	trailing    map[*demand]bool // the replicas that wait for the data of an interrupted one
	resumes     map[*demand]bool // and those that they wait for
	questions   []question
}

// question is a pair of replicas whose missing data decides whether the first must wait for the second.
type question struct{ r, other *demand }

func (p *planner) index(r *demand) {
	p.byKey[r.key] = r
	if r.phase == running {
		p.jobs = append(p.jobs, r)
	}
	if !r.worthWaitingFor() {
		return
	}
	first := p.firstOfDisk[r.key.Disk]
	if first == nil || cmp.Or(trueFirst(r.active(), first.active()), cmp.Compare(r.key.Slot, first.key.Slot)) < 0 {
		p.firstOfDisk[r.key.Disk] = r
	}
}

func (p *planner) visitRunning(r *demand) {
	startsOnItsLink := func(other *demand) bool { return other.phase == waiting && other.competesWith(r) }
	switch {
	case p.stop[r.key] != nil:
	case r.finishing:
		p.ahead = append(p.ahead, r)
	case r.blocked() && (r.idle >= stallTime || r.storeDown && r.storeIdle >= stallTime) && (r.handOver || p.isProbed(r)):
		p.stopJob(r, errStalled)
	case p.givesWay(r) != noWait, !p.hasSlot(r) && slices.ContainsFunc(p.ahead, startsOnItsLink):
		p.stopJob(r, errPreempted)
	case p.lacksSpace(r) && slices.ContainsFunc(p.start, r.sharesSpaceWith), p.containsSmallRelease(r):
		p.stopJob(r, errPreempted)
	default:
		p.askAboutSharedData(r)
		p.ahead = append(p.ahead, r)
	}
}

func (p *planner) visitWaiting(r *demand) {
	why := p.obstacle(r)
	var victim *demand
	if why == noWait {
		victim, why = p.findRoom(r)
	}
	if why == noWait && p.leavesToOthers(r, victim) {
		why = waitOtherNode
	}
	if why == noWait {
		why = p.askAboutSharedData(r)
	}
	switch why {
	case waitMeasurement:
		p.ahead = append(p.ahead, r)
	case waitSlot, waitMemory:
		for _, other := range p.ahead {
			if other.phase != elsewhere && (why == waitMemory || r.competesWith(other)) {
				p.askAboutSize(r, other)
			}
		}
	}
	if why != noWait {
		p.addWait(r, why)
		return
	}

	if victim != nil && (victim.stalled() || victim.hangs()) {
		p.stopJob(victim, errStalled)
	} else if victim != nil {
		p.stopJob(victim, errPreempted)
	}
	p.start = append(p.start, r)
	p.jobs = append(p.jobs, r)
	p.ahead = append(p.ahead, r)
}

// containsSmallRelease reports whether a job would fetch the data of a release again that does not wait for it.
func (p *planner) containsSmallRelease(r *demand) bool {
	for _, other := range p.jobs {
		if r.manyTries || !other.outruns(r) || other.stalled() || !other.worthWaitingFor() {
			continue
		}
		if r.follows(other) {
			return true
		}
		if r.undecidedAbout(other) {
			p.questions = append(p.questions, question{r, other})
		}
	}
	return false
}

// askAboutSize requests the measurements that could let r pass another replica.
func (p *planner) askAboutSize(r, other *demand) {
	if r.mayOutrun(other) {
		p.questions = append(p.questions, question{r, other})
	}
}

// askAboutSharedData requests the measurements that show whether r follows a more urgent job. It returns why r should not
// start meanwhile.
func (p *planner) askAboutSharedData(r *demand) waitReason {
	why := noWait
	ask := func(other *demand) {
		switch {
		case !r.undecidedAbout(other):
		case r.phase == waiting && p.followers[r.bestLink()] >= maxFollowers:
			p.askAboutSize(r, other)
			why = waitSlot
		default:
			p.questions = append(p.questions, question{r, other})
			why = waitMeasurement
		}
	}
	for _, other := range p.ahead {
		if !other.stalled() && other.worthWaitingFor() {
			ask(other)
		}
	}
	for _, other := range p.interrupted {
		if r.trails(other) {
			ask(other)
		}
	}
	return why
}

// listMeasurements orders the requested measurements. The latest release is first, or it would wait until those of a
// whole backfill have been measured. Repetitions of failed ones come last, so that they displace none that keeps a slot idle.
func (p *planner) listMeasurements() {
	slices.SortStableFunc(p.questions, func(a, b question) int {
		awaitedA, awaitedB := a.r.awaitedBeside(a.other), b.r.awaitedBeside(b.other)
		if awaitedA && awaitedB {
			return cmp.Or(cmp.Compare(b.r.rank, a.r.rank), b.r.wanted.Compare(a.r.wanted))
		}
		return trueFirst(awaitedA, awaitedB)
	})
	listed := map[*demand]bool{}
	for _, q := range p.questions {
		for _, r := range []*demand{q.r, q.other} {
			if (r.measurable() || r.remeasurable) && !listed[r] {
				listed[r] = true
				p.measure = append(p.measure, r)
			}
		}
	}
	slices.SortStableFunc(p.measure, func(a, b *demand) int { return trueFirst(a.measurable(), b.measurable()) })
}

// dropHangingWrites gives up the unsaved data of jobs whose store does not take it, if it keeps other work from going on:
// a job for another store lacks the memory, or another node could take over the lease.
func (p *planner) dropHangingWrites(queue []*demand) {
	for _, r := range queue {
		if r.storeIdle < stallTime {
			continue
		}
		starves := func(j *demand) bool { return j.starved() && !j.sameStore(r) }
		blocksMemory := r.holdsPacks && r.hangs() && p.packsWanted && slices.ContainsFunc(p.jobs, starves)
		blocksLease := r.phase == stopping || r.finishing && r.ownOutage && r.hangs()
		if blocksMemory || blocksLease && r.storeDown {
			p.stop[r.key] = errStoreHangs
		}
	}
}

// obstacle returns why a replica cannot start, however much memory is free.
func (p *planner) obstacle(r *demand) waitReason {
	if r.reindexing {
		return waitReindex
	}
	if r.blocked() && p.isProbed(r) {
		if r.storeDown {
			return waitStore
		}
		return waitSource
	}
	if first := p.firstOfDisk[r.key.Disk]; first != nil && first != r && !r.local() {
		return waitFirstReplica
	}
	for _, key := range r.after {
		newer := p.byKey[key]
		if newer == nil || !newer.worthWaitingFor() || r.outruns(newer) || p.resumes[r] {
			continue
		}
		if !newer.stalled() || r.ownLinks(newer) == 0 {
			p.askAboutSize(r, newer)
			return waitNewerRelease
		}
	}
	why := p.givesWay(r)
	if why == noWait && !p.hasSlot(r) {
		return waitSlot
	}
	if why == noWait && p.lacksSpace(r) {
		return waitSpace
	}
	return why
}

// lacksSpace reports whether the more urgent jobs need the space of a replica. Together they would fill the store, and
// none would complete.
func (p *planner) lacksSpace(r *demand) bool {
	var promised int64
	for _, other := range p.ahead {
		if r.sharesSpaceWith(other) && other.worthWaitingFor() {
			promised += other.needs
		}
	}
	return promised > 0 && !r.space.Fits(r.needs+promised)
}

// isProbed reports whether another job already tries the link or the store that blocks r. One does, because the table of
// links may be wrong, and so that the failure is recorded. A link that is down for the whole region is tried by one node,
// or the jobs of several would fetch their shared data together when it returns.
func (p *planner) isProbed(r *demand) bool {
	return slices.ContainsFunc(p.ahead, func(other *demand) bool {
		if r.storeDown {
			return other.phase != elsewhere && r.sameStore(other)
		}
		return (other.phase != elsewhere || !r.handOver) && other.linksDown && other.competesWith(r)
	})
}

// givesWay returns why a replica must not run beside the more urgent jobs, even with a free slot.
func (p *planner) givesWay(r *demand) waitReason {
	if p.trailing[r] {
		return waitSharedData
	}
	sameLimit := func(other *demand) bool { return p.inboundLimit && !r.local() && !other.local() }
	for _, other := range p.ahead {
		switch {
		case !other.worthWaitingFor():
		case r.rank == withdrawnRank && other.rank > r.rank && (r.competesWith(other) || sameLimit(other)):
			return waitWithdrawn
		case r.follows(other):
			return waitSharedData
		}
	}
	// Senders divide an inbound limit equally, whatever the priorities of their transfers.
	goesFirst := func(other *demand) bool { return other.rank > r.rank && sameLimit(other) && p.takesSlot(other, r) }
	if p.countAhead(goesFirst) >= linkSlots {
		return waitPriority
	}
	return noWait
}

// hasSlot reports whether the more urgent jobs leave a slot on any link of r.
func (p *planner) hasSlot(r *demand) bool {
	free := func(link gallery.RegionName) bool { return p.taken(r, link) < linkSlots }
	return len(r.links) == 0 || slices.ContainsFunc(r.slotLinks(), free)
}

func (p *planner) taken(r *demand, link gallery.RegionName) int {
	return p.countAhead(func(other *demand) bool { return other.uses(link) && p.takesSlot(other, r) })
}

// takesSlot reports whether a replica takes a slot from r. One that is being measured may not start at all, so it
// interrupts no job.
func (p *planner) takesSlot(other, r *demand) bool {
	return r.queuesBehind(other) && (r.phase == waiting || slices.Contains(p.jobs, other))
}

// countAhead counts among the visited jobs of this node.
func (p *planner) countAhead(match func(*demand) bool) int {
	return count(p.ahead, func(other *demand) bool { return other.phase != elsewhere && match(other) })
}

func count(list []*demand, match func(*demand) bool) (n int) {
	for _, r := range list {
		if match(r) {
			n++
		}
	}
	return n
}

// findRoom returns the job that must stop so that r can start, if any, or else why r cannot start.
func (p *planner) findRoom(r *demand) (victim *demand, why waitReason) {
	stalledOnLink := func(j *demand) bool { return j.stalled() && j.competesWith(r) }
	if count(p.jobs, r.competesWith) >= 2*linkSlots && slices.ContainsFunc(p.jobs, stalledOnLink) {
		if r.deferred() {
			return nil, waitStalled
		}
		if stalled := p.leastUrgent(stalledOnLink); stalled != nil {
			return stalled, noWait
		}
	}
	if len(p.jobs) < p.maxJobs {
		return nil, noWait
	}
	if r.deferred() {
		return nil, waitMemory
	}

	// An idle link gets its first job before another link keeps its second, and likewise an idle store beside a slow one.
	idleLink := p.isAloneOnALink(r)
	idleStore := !slices.ContainsFunc(p.jobs, r.sameStore)
	yields := func(j *demand) bool {
		secondOfLink := idleLink && !p.isAloneOnALink(j)
		secondOfStore := idleStore && j.storeBound && count(p.jobs, j.sameStore) > 1
		return j.rank == r.rank && !j.manyTries && (secondOfLink || secondOfStore || p.displaces(r, j))
	}
	victim = cmp.Or(
		p.leastUrgent((*demand).stalled),
		p.leastUrgent(func(j *demand) bool { return j.rank < r.rank || j.hangs() && !j.sameStore(r) }),
		p.leastUrgent(func(j *demand) bool { return yields(j) && !j.muchSmaller(r) }),
	)
	if victim == nil {
		return nil, waitMemory
	}
	return victim, noWait
}

// displaces reports whether a small release takes the memory of a large job. It waits instead if a job of its own size
// is already passing that one, or a stream of small releases would stop all large jobs.
func (p *planner) displaces(r, large *demand) bool {
	passing := func(j *demand) bool { return j.outruns(large) && r.competesWith(j) && r.queuesBehind(j) }
	return r.outruns(large) && !slices.ContainsFunc(p.jobs, passing)
}

// isAloneOnALink reports whether r has a link that no other job of this node uses.
func (p *planner) isAloneOnALink(r *demand) bool {
	return slices.ContainsFunc(r.slotLinks(), func(link gallery.RegionName) bool {
		return !slices.ContainsFunc(p.jobs, func(j *demand) bool { return j != r && j.uses(link) })
	})
}

// leastUrgent returns the last matching job that may be stopped, or nil.
func (p *planner) leastUrgent(match func(*demand) bool) (last *demand) {
	for _, j := range p.jobs {
		if (!j.finishing || j.hangs()) && match(j) && (last == nil || compareUrgency(j, last) > 0) {
			last = j
		}
	}
	return last
}

// leavesToOthers reports whether another node of the region should get the chance to start r. Equally busy nodes
// would each stop a victim, which loses its data in transit, although only one of them gets the lease.
func (p *planner) leavesToOthers(r, victim *demand) bool {
	switch {
	case r.leased || len(p.otherNodes) == 0:
		return false
	case r.handOver:
		return r.offered < blockedHandoffDelay || slices.Max(p.otherNodes) > 0
	}
	losesTie := victim != nil && slices.Contains(p.lowerNodes, len(p.jobs))
	return r.offered < handoffDelay && (slices.Min(p.otherNodes) < len(p.jobs) || losesTie)
}

// stopJob stops a job, or takes back its start if that is part of this decision.
func (p *planner) stopJob(r *demand, why error) {
	same := func(other *demand) bool { return other == r }
	p.jobs = slices.DeleteFunc(p.jobs, same)
	p.ahead = slices.DeleteFunc(p.ahead, same)
	if r.phase == running {
		p.stop[r.key] = why
		return
	}
	p.start = slices.DeleteFunc(p.start, same)
	p.addWait(r, waitMemory)
}

func (p *planner) addWait(r *demand, why waitReason) {
	w := wait{key: r.key, reason: why, link: r.bestLink()}
	switch why {
	case waitSlot:
		w.behind = p.taken(r, w.link) + p.followers[w.link] + p.queued[w.link]
		w.slowStore = p.countAhead(func(other *demand) bool { return other.storeBound && r.sameStore(other) }) > 0
		p.queued[w.link]++
	case waitSharedData:
		p.followers[w.link]++
	}
	p.waits = append(p.waits, w)
}
