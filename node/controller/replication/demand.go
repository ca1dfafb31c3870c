package replication

import (
	"slices"
	"time"

	"loggia/gallery"
)

const (
	// stallTime is how long a job may wait for its source before it loses its slots.
	stallTime = 10 * time.Second
	// dependencyTimeout is how long it may wait before replicas stop waiting for its data. It is longer, because a source may
	// need 30 s to index the base of its deltas.
	dependencyTimeout = 45 * time.Second
	// storeTimeout is how long a store may complete nothing for this node's jobs before they count as hanging. A store that
	// answers no write at all fails sooner, in package stores.
	storeTimeout = 2 * time.Minute
	// usedLinks is how many complete sources a transfer downloads from at once.
	usedLinks = 3
	// withdrawnRank is the rank of a disk that only revoked or soft-deleted versions need. It is below every priority.
	withdrawnRank = -1
)

// phase says who works on a replica.
type phase int

const (
	waiting   phase = iota
	running         // on this node
	elsewhere       // on another node of the region
	stopping        // its job on this node is saving its data and releasing its lease
	retrying        // its last job has failed, and the backoff is short
)

// demand is what the scheduler knows about an incomplete replica of its region.
type demand struct {
	key      gallery.ReplicaKey
	phase    phase
	rank     int       // that of its priority, or withdrawnRank
	release  bool      // "latest" or a channel is moving to it
	fix      bool      // it is no release, but hosts would get it before the newer version that they are moving to
	created  time.Time // of the newest version that the region needs it for
	wanted   time.Time
	tieBreak uint64
	after    []gallery.ReplicaKey // the replicas of newer releases, which should arrive first
	target   gallery.RepositoryKey

	links     []gallery.RegionName // the regions that it can come from, best first; only its own for a local copy
	linksDown bool                 // this node reaches none of them
	storeDown bool                 // this node cannot read the target store, or is the only one that cannot write it
	ownOutage bool                 // storeDown, but the cluster state says that another node of the region can use the store
	handOver  bool                 // it is blocked here, and another node of the region may not be

	missing      estimate // what its repository lacks
	unmeasurable bool     // the last attempt to find that has failed
	remeasurable bool     // unmeasurable, but the backoff has ended
	smallDisk    bool     // the whole disk stores less than smallDiskBytes
	size         int64    // an upper bound of the missing bytes
	least, most  int64    // bounds of the part of them that is not in the store yet
	received     int64    // by all its jobs so far

	space    gallery.Capacity // of the target store
	needs    int64            // bytes that it has yet to write there; 0 while it waits and is not measured
	measured bool             // a job has compared its manifest with the repository

	// Of a waiting replica.
	leased     bool          // this node has its lease from before a restart
	offered    time.Duration // how long it has been left to other nodes
	evicted    bool          // its last job was recently stopped for making no progress
	reindexing bool          // its repository may turn out to have the data

	// Of a job.
	epoch     uint64        // of its lease; the maximum until that is granted
	idle      time.Duration // for which it has been waiting for its source
	finishing bool          // all bytes have arrived, so finishing is cheaper than restarting
	manyTries bool          // further interruptions could make it forget the packs of its first leases

	// Of a job on this node, even if it is stopping.
	storeBound bool          // it spends most of its time waiting for its store
	storeIdle  time.Duration // for which it has been waiting for the store, and that has completed nothing
	holdsPacks bool          // it has data that is not durable
}

func (r *demand) active() bool { return r.phase == running || r.phase == elsewhere }

func (r *demand) blocked() bool { return r.linksDown || r.storeDown }

func (r *demand) stalled() bool { return r.blocked() || r.idle >= stallTime }

func (r *demand) hangs() bool { return r.storeIdle >= storeTimeout }

// starved reports whether a job probably waits for the memory of a pack, since it has none that its store could delay.
func (r *demand) starved() bool {
	return r.phase == running && r.storeIdle >= stallTime && !r.holdsPacks
}

func (r *demand) sameStore(other *demand) bool { return r.target.Store == other.target.Store }

// deferred reports whether a waiting replica is unlikely to make progress. It gets only what no other replica needs.
func (r *demand) deferred() bool { return r.phase == waiting && (r.blocked() || r.evicted) }

// worthWaitingFor reports whether other replicas may wait for this one.
func (r *demand) worthWaitingFor() bool {
	return !r.blocked() && !r.deferred() && r.idle < dependencyTimeout && !r.hangs()
}

func (r *demand) local() bool { return slices.Contains(r.links, r.key.Region) }

// bestLink returns the first of its links, or "".
func (r *demand) bestLink() gallery.RegionName {
	if len(r.links) == 0 {
		return ""
	}
	return r.links[0]
}

// slotLinks returns the links on which the replica's job takes a slot.
func (r *demand) slotLinks() []gallery.RegionName { return r.links[:min(len(r.links), usedLinks)] }

func (r *demand) uses(link gallery.RegionName) bool { return slices.Contains(r.slotLinks(), link) }

// competesWith reports whether two replicas take slots on the same link. Those without any source count as one link.
func (r *demand) competesWith(other *demand) bool {
	return slices.ContainsFunc(r.slotLinks(), other.uses) || len(r.links)+len(other.links) == 0
}

// sharesSpaceWith reports whether two replicas are known to need space in the same store.
func (r *demand) sharesSpaceWith(other *demand) bool {
	return r.needs > 0 && other.needs > 0 && r.sameStore(other)
}

// ownLinks counts the links of r that the other replica cannot use.
func (r *demand) ownLinks(other *demand) (n int) {
	for _, link := range r.links {
		if !slices.Contains(other.links, link) {
			n++
		}
	}
	return n
}

// The thresholds for comparing the missing data of two replicas.
const (
	// smallFactor is how many times as much another replica must have left for a release to pass it.
	smallFactor = 4
	// sharedFactor says which part of the larger of two replicas they must share to go one after another: 5%.
	sharedFactor = 20
	// minSharedBytes is the least data whose second transfer costs more than the round trips of waiting for it.
	minSharedBytes = 128 << 10
	// smallDiskBytes is the stored size below which two disks are not measured to find their order. A measurement and the
	// step that it causes cost about as much CPU time as the transfer of such a disk.
	smallDiskBytes = 1 << 20
)

// measurable reports whether a measurement would tell more about the replica.
func (r *demand) measurable() bool { return !r.missing.done && !r.unmeasurable }

// awaitedBeside reports whether somebody probably waits for r while the other replica is under way. No alias shows that
// for a version that is tested before its release, or that fixes an old branch, so a later publication counts too.
func (r *demand) awaitedBeside(other *demand) bool {
	return r.release || r.fix || r.created.After(other.wanted)
}

// awaitedLike reports whether r is awaited, and ranks no lower than the other replica.
func (r *demand) awaitedLike(other *demand) bool {
	return r.awaitedBeside(other) && r.rank >= other.rank
}

// outruns reports whether r is awaited, and so much smaller than another replica that it never waits for it.
func (r *demand) outruns(other *demand) bool {
	return r != other && r.awaitedLike(other) && r.muchSmaller(other)
}

func (r *demand) muchSmaller(other *demand) bool {
	return other.least >= minSharedBytes && smallFactor*r.most <= other.least
}

// mayOutrun reports whether measurements could show that r outruns the other replica. Beside another small disk, a
// small disk counts as missing in full.
func (r *demand) mayOutrun(other *demand) bool {
	least := r.least
	if r.smallDisk && other.smallDisk {
		least = r.size
	}
	return r.awaitedLike(other) && other.most >= minSharedBytes && smallFactor*least <= other.most && !r.outruns(other)
}

// queuesBehind reports whether another job takes a slot from r. One that waits for another store leaves the link idle.
func (r *demand) queuesBehind(other *demand) bool {
	return !other.stalled() && !r.outruns(other) && (!other.storeBound || r.sameStore(other))
}

// mayFollow reports whether r would wait for another build if their data were the same. The other build's links may be
// slow, so r does not wait if it uses none of them, or if it is a release with a further link.
func (r *demand) mayFollow(other *demand) bool {
	if r.smallDisk && other.smallDisk {
		return false
	}
	most := min(r.most, other.size) // that waiting can save
	if r.target != other.target || most < minSharedBytes || sharedFactor*most < max(r.least, other.least) || r.outruns(other) {
		return false
	}
	own := r.ownLinks(other)
	return own == 0 || own < len(r.links) && !r.release
}

// follows reports whether r should wait for another build, and then find their shared data in the repository.
func (r *demand) follows(other *demand) bool {
	if !r.missing.done || !other.missing.done || !r.mayFollow(other) {
		return false
	}
	shared := r.missing.shared(other.missing)
	return shared >= minSharedBytes && sharedFactor*shared >= max(r.missing.bytes, min(other.least, other.missing.bytes))
}

// undecidedAbout reports whether a measurement must show if r follows another build. If one has failed, r does not.
func (r *demand) undecidedAbout(other *demand) bool {
	return (r.measurable() || other.measurable()) && !r.unmeasurable && !other.unmeasurable && r.mayFollow(other)
}
