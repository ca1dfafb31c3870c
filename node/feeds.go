package node

import (
	"loggia/node/auth/access"
	"loggia/node/controller/digests"
	"loggia/node/data/download"
	"loggia/node/data/feeds"
)

// newFeeds returns the catalog that feeds are served from, and the controller that computes their digests.
func (r *regional) newFeeds(who *access.Access, disks *download.Files) (*feeds.Catalog, *digests.Controller) {
	n := r.n
	catalog := feeds.New(feeds.Options{Region: n.id.Region, State: n.m.View, Settle: r.settled.Settle, CaughtUp: r.settled.CaughtUp,
		ClusterSecret: n.id.Secret, Access: who, Disks: disks})
	controller := digests.New(digests.Options{Self: n.id.Node, Watched: n.m.Watched, Alive: r.alive, Disks: disks,
		Report: n.reports.Report, Now: n.clock.Now, Log: r.log("feeds")})
	return catalog, controller
}
