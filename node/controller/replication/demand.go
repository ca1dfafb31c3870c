package replication

import (
	"slices"
	"time"

	"loggia/gallery"
)

const (
	// stallTime is how long a job may make no progress before it loses its slots.
	stallTime = 10 * time.Second
	// dependencyTimeout is how long it may make none before replicas stop waiting for its data. It is longer, because a source
	// may need 30 s to index the base of its deltas.
	dependencyTimeout = 45 * time.Second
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
)

// demand is what the scheduler knows about an incomplete replica of its region.
type demand struct {
	key      gallery.ReplicaKey
	phase    phase
	rank     int  // that of its priority, or withdrawnRank
	release  bool // "latest" or a channel is moving to it
	wanted   time.Time
	tieBreak uint64
	after    []gallery.ReplicaKey // the replicas of newer releases, which should arrive first
	build    build

	links     []gallery.RegionName // the regions that it can come from, best first; only its own for a local copy
	linksDown bool                 // this node reaches none of them
	storeDown bool                 // this node cannot read the target store, or is the only one that cannot write it
	handOver  bool                 // it is blocked here, and another node of the region may not be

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
	idle      time.Duration // since its last progress
	finishing bool          // all bytes have arrived, so finishing is cheaper than restarting
	manyTries bool          // further interruptions could make it forget the packs of its first leases
}

func (r *demand) active() bool { return r.phase == running || r.phase == elsewhere }

func (r *demand) blocked() bool { return r.linksDown || r.storeDown }

func (r *demand) stalled() bool { return r.blocked() || r.idle >= stallTime }

// deferred reports whether a waiting replica is unlikely to make progress. It gets only what no other replica needs.
func (r *demand) deferred() bool { return r.phase == waiting && (r.blocked() || r.evicted) }

// worthWaitingFor reports whether other replicas may wait for this one.
func (r *demand) worthWaitingFor() bool {
	return !r.blocked() && !r.deferred() && r.idle < dependencyTimeout
}

func (r *demand) local() bool { return slices.Contains(r.links, r.key.Region) }

// slotLinks returns the links on which the replica's job takes a slot.
func (r *demand) slotLinks() []gallery.RegionName { return r.links[:min(len(r.links), usedLinks)] }

func (r *demand) uses(link gallery.RegionName) bool { return slices.Contains(r.slotLinks(), link) }

// competesWith reports whether two replicas take slots on the same link. Those without any source count as one link.
func (r *demand) competesWith(other *demand) bool {
	return slices.ContainsFunc(r.slotLinks(), other.uses) || len(r.links)+len(other.links) == 0
}

// sharesSpaceWith reports whether two replicas are known to need space in the same store.
func (r *demand) sharesSpaceWith(other *demand) bool {
	return r.needs > 0 && other.needs > 0 && r.build.target.Store == other.build.target.Store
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

// follows reports whether r should wait for another build, and then find their shared data in the repository. The other
// build's links may be slow, so r does not wait if it uses none of them, or if it is a release with a further link.
func (r *demand) follows(other *demand) bool {
	if !r.build.sharesDataWith(other.build) {
		return false
	}
	own := r.ownLinks(other)
	return own == 0 || own < len(r.links) && !r.release
}

// build has the facts from which the data that two disks share is estimated, without reading their manifests.
type build struct {
	target gallery.RepositoryKey
	series []series
	stored int64
}

// series identifies the disks with one LUN in the versions of one definition.
type series struct {
	image gallery.ImageRef
	lun   int
}

// minSharedBytes is the least data whose second transfer costs more than the round trips of waiting for it.
const minSharedBytes = 128 << 10

// sharesDataWith reports whether two builds go to one repository, and may have more than 10% of the larger one in common.
// Disk.Deduplicated cannot tell, because it is 0 after an import or an upload without a base.
func (b build) sharesDataWith(other build) bool {
	most := min(b.stored, other.stored)
	if b.target != other.target || most < minSharedBytes || 10*most <= max(b.stored, other.stored) {
		return false
	}
	return slices.ContainsFunc(b.series, func(s series) bool { return slices.Contains(other.series, s) })
}
