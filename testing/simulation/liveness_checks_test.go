//go:build full

package simulation

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/node/controller/replication"
)

const (
	coreWrites     property = "the core accepts writes"
	coreReplicates property = "the core completes each replica that has a source in it"
	coreRollsOut   property = "rollouts advance among the hosts of the core"
	coreRevokes    property = "revocations spread in the core"
	coreMaintains  property = "feeds, imports and scrubs work in the core"
	leaderStays    property = "the leadership comes to rest"
)

const (
	writeLimit      = time.Minute
	releaseLimit    = 15 * time.Second // for the replicas of a new version
	revocationLimit = 15 * time.Second
	// resumeLimit is for work that a fault has interrupted. A node outside the core may hold its lease.
	resumeLimit = replication.Lease + time.Minute
	// controllerLimit is for rollouts, digests and imports.
	controllerLimit = 2 * time.Minute
	// reactionTime lets gossip declare nodes dead and the leader withdraw their stores. Work must succeed before and after that.
	reactionTime = 90 * time.Second
	// lateHandoverTime is how long a healed fault can still cause a handover: the next ping, its timeout, and the handover's.
	lateHandoverTime = 20 * time.Second
	// maxElections allows an election and two handovers once the faults no longer change.
	maxElections = 3
)

// checkProgress requires that everything works in the core.
func (l *liveness) checkProgress() {
	elections := len(l.elections())
	l.checkWrites(l.core)
	l.writable = time.Now()
	if l.oneIn(3) {
		<-time.After(reactionTime)
	}

	for _, b := range l.backlog {
		l.targetAllRegions(b)
	}
	next := l.publishBuild(pick(l.sim, l.core), l.regionNames()...)
	for _, region := range l.coreRegions() {
		l.awaitReplicas(next, l.limitIn(region), region)
	}
	for _, b := range l.underway {
		l.awaitReplicas(b, resumeLimit, l.coreRegions()...)
	}

	l.checkRollout(next)
	l.checkFeed(l.released, next)
	l.checkRevocation(next)
	l.checkImport()
	l.checkScrub()
	l.checkStoreViews(l.core[0])
	if n := len(l.elections()) - elections; n > maxElections {
		l.violate(leaderStays, "%d leaders were elected", n)
	}
}

// limitIn returns how long a new replica may take in a region.
func (l *liveness) limitIn(region string) time.Duration {
	if slices.ContainsFunc(l.outside(), func(m *machine) bool { return m.region == region }) {
		return resumeLimit // that node can take the lease before it has noticed its fault
	}
	return releaseLimit
}

var electedLine = regexp.MustCompile(`time=(\S+) .*leader elected.* term=(\d+)`)

// elections returns the terms that have had a leader, and when the first node learned of each.
func (l *liveness) elections() map[string]time.Time {
	terms := map[string]time.Time{}
	for _, m := range l.nodes {
		log, err := os.ReadFile(m.log.Name())
		l.require(err)
		for _, match := range electedLine.FindAllSubmatch(log, -1) {
			at, err := time.Parse(time.RFC3339, string(match[1]))
			l.require(err)
			if first, seen := terms[string(match[2])]; !seen || at.Before(first) {
				terms[string(match[2])] = at
			}
		}
	}
	return terms
}

// handedOverLate reports, at most once, whether a fault that has ended moved the leadership after the check of writes. The
// limits of the other checks apply only once the core has a leader again.
func (l *liveness) handedOverLate() bool {
	for _, at := range l.elections() {
		if !l.writable.IsZero() && at.After(l.writable) && at.Before(l.lastHealed.Add(lateHandoverTime)) {
			l.writable = time.Time{}
			return true
		}
	}
	return false
}

// checkWrites requires that each node accepts a write, and then has it.
func (l *liveness) checkWrites(at []*machine) {
	attempt := time.Now().UnixNano()
	l.expect(coreWrites, writeLimit, "write", func(ctx context.Context, c *session) error {
		attempt++
		text := strconv.FormatInt(attempt, 10)
		if _, err := c.PatchImage(ctx, "public", "os", v1.ImagePatch{Description: &text}, client.Precondition{}); err != nil {
			return err
		}
		got, err := c.Image(ctx, "public", "os")
		return errUnless(err, got.Description == text, got)
	}, at...)
}

func (l *liveness) awaitReplicas(b build, limit time.Duration, regions ...string) {
	l.t.Helper()
	l.expect(coreReplicates, limit, fmt.Sprint("complete ", b.name, " in ", regions), func(ctx context.Context, c *session) error {
		status, err := c.VersionStatus(ctx, liveGallery, "os", b.name)
		wanted := keepIf(status.Regions, func(r v1.RegionStatus) bool { return slices.Contains(regions, r.Region) })
		lacking := keepIf(wanted, func(r v1.RegionStatus) bool { return r.State != "Completed" })
		return errUnless(err, len(wanted) == len(regions) && len(lacking) == 0, lacking)
	}, l.core[0])
}

// awaitHosts waits until the current image of each host has the bytes of a build.
func (l *liveness) awaitHosts(p property, limit time.Duration, b build) {
	l.t.Helper()
	l.expect(p, limit, "the hosts have "+b.name, func(context.Context, *session) error {
		for _, h := range l.hosts {
			if data, _ := os.ReadFile(filepath.Join(h.images(), "os-stable.raw")); !bytes.Equal(data, b.data) {
				return fmt.Errorf("the host in %s does not:\n%s", h.region, h.log())
			}
		}
		return nil
	}, l.core[0])
}

func (l *liveness) checkRollout(b build) {
	l.change("start a rollout", func(ctx context.Context, c *session) error {
		plan := v1.WaveRolloutRequest{Version: b.name, Waves: []string{"ring=0", "100%"}, Soak: "2s"}
		_, err := c.StartRollout(ctx, liveGallery, "os", "stable", plan, client.Precondition{})
		return err
	})
	l.awaitHosts(coreRollsOut, controllerLimit, b)
	l.expect(coreRollsOut, controllerLimit, "complete the rollout", func(ctx context.Context, c *session) error {
		got, err := c.WaveRollout(ctx, liveGallery, "os", "stable")
		return errUnless(err, got.State == v1.RolloutCompleted, got)
	}, l.core...)
}

func (l *liveness) checkRevocation(b build) {
	l.change("revoke "+b.name, func(ctx context.Context, c *session) error {
		_, err := c.RevokeVersion(ctx, liveGallery, "os", b.name, "broken")
		return err
	})
	l.expect(coreRevokes, revocationLimit, "resolve the channel", func(ctx context.Context, c *session) error {
		got, err := c.Version(ctx, liveGallery, "os", "stable", "")
		return errUnless(err, got.Name == l.released.name, got)
	}, l.core...)
	l.awaitHosts(coreRevokes, writeLimit, l.released)
}

// checkFeed requires that some node computes the digests of builds that the core has.
func (l *liveness) checkFeed(builds ...build) {
	l.change("create a feed", func(ctx context.Context, c *session) error {
		_, err := c.CreateFeed(ctx, v1.FeedRequest{Name: "feed", Gallery: liveGallery})
		return err
	})
	l.expect(coreMaintains, controllerLimit, "read the feed's checksums", func(ctx context.Context, c *session) error {
		f, err := c.Feed(ctx, "feed")
		for _, b := range builds {
			if err == nil {
				header := http.Header{"Authorization": {"Bearer " + f.Secret}}
				_, err = c.send(ctx, http.MethodGet, f.FilesURL+"/os/os-"+b.name+".qcow2.sha256", header, nil)
			}
		}
		return err
	}, pick(l.sim, l.core))
}

// sharedRegion returns a region of the core. It prefers one that also has a node outside the core.
func (l *liveness) sharedRegion() string {
	for _, m := range l.outside() {
		if slices.Contains(l.coreRegions(), m.region) {
			return m.region
		}
	}
	return pick(l.sim, l.coreRegions())
}

// checkImport has a region of the core fetch a disk from a URL.
func (l *liveness) checkImport() {
	b, region := build{l.name("1.0."), l.backlog[0].data[:liveDiskSize/2]}, l.sharedRegion()
	listener, err := l.net.Host(vendorIP).Listen("80")
	l.require(err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"1"`)
		http.ServeContent(w, r, "disk.raw", time.Time{}, bytes.NewReader(b.data))
	})}
	go server.Serve(listener)
	defer server.Close()
	l.change("import "+b.name, func(ctx context.Context, c *session) error {
		_, err := c.PutVersion(ctx, v1.Version{Gallery: liveGallery, Image: "os", Name: b.name, Location: region,
			Imports: []v1.Import{{LUN: -1, URI: "http://" + vendorIP + "/disk.raw"}}}, client.Precondition{})
		return err
	})
	l.expect(coreMaintains, controllerLimit, "complete the import in "+region, func(ctx context.Context, c *session) error {
		status, err := c.VersionStatus(ctx, liveGallery, "os", b.name)
		return errUnless(err, status.State == "Completed", status)
	}, l.core[0])
}

// checkScrub verifies a region of the core through any node of the core, which may have to forward the request.
func (l *liveness) checkScrub() {
	region := l.sharedRegion()
	l.expectAs(l.operator, coreMaintains, resumeLimit, "verify "+region, func(ctx context.Context, c *session) error {
		return c.Check(ctx, region, v1.CheckRequest{}, func(e v1.CheckEvent) error {
			return errUnless(nil, e.Finding == nil || !e.Finding.Bad(), e.Finding)
		})
	}, pick(l.sim, l.core))
}
