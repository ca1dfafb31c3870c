//go:build full

package simulation

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore/memory"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/testing/harness/disks"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/simnet"
	"loggia/transfer/publish"
	"loggia/transfer/serve/servetest"
)

// No disk compresses, so these are also the stored sizes. A build needs more than all packs of a small node. The stable
// disk has more than 10% of its size, so sizes alone do not show that the two are unrelated.
const (
	stableSize = 2 << 20
	fixSize    = 128 << 10 // what a fix adds to the stable disk
	buildSize  = 18 << 20
	backfills  = 4 // builds
)

const (
	calmGallery   = "calm"
	stableImage   = "stable"
	stableVersion = "1.0.0"

	// fixLimit is for a fix that needs at most 2 s of its link.
	fixLimit = 20 * time.Second
	// bulkLimit is for the rest of a day's work. It covers the lease of a crashed node.
	bulkLimit = 5 * time.Minute
	// backfillTime is how long a slow store is busy at least. It writes one pack in 16 to 32 s.
	backfillTime = 100 * time.Second
	// inFlight is what a day's transfers may receive twice by design: each of 2 requests its last piece again if that lags.
	// Each interruption costs as much again, for the unfinished frames of 8 requests.
	inFlight = 4 << 20
	// chatterRate bounds the bytes per second of Raft, gossip and pings from one node to another.
	chatterRate = 1 << 10
)

// workload publishes large disks in d.from, and makes their way to d.to slow.
type workload func(d *day)

var workloads = []workload{nextMajorVersion, unrelatedBuilds, successiveBuilds, backfill}

// nextMajorVersion belongs to the image of the fixes, but shares no data with them.
func nextMajorVersion(d *day) {
	d.note("WORK: a build of the stable image")
	d.stage(stableImage, d.newData(buildSize))
	d.slowLink()
}

func unrelatedBuilds(d *day) {
	d.note("WORK: builds of 2 other images")
	for range 2 {
		d.stage(d.newImage(), d.newData(buildSize/2))
	}
	d.slowLink()
}

func successiveBuilds(d *day) {
	d.note("WORK: 3 builds that share most data")
	d.stageSuccessiveBuilds(buildSize * 2 / 3)
	d.slowLink()
}

func (d *day) stageSuccessiveBuilds(sharedSize int) {
	image, shared := d.newImage(), d.newData(sharedSize)
	for range 3 {
		d.stage(image, slices.Concat(shared, d.newData(buildSize/18)))
	}
}

func backfill(d *day) {
	d.note("WORK: a backfill into a slow store")
	for range backfills {
		d.stage(d.newImage(), d.newData(buildSize))
	}
	d.slowStore()
}

func (d *day) slowStore() {
	store, b := d.regions[d.to].store, d.buckets[d.to]
	store.Add(faults.Rule{Delay: time.Duration(d.rand.IntN(200)) * time.Millisecond})
	b.rate.Store(int64(256+d.rand.IntN(256)) << 10)
	d.speedUp = func() {
		<-time.After(time.Until(d.started.Add(backfillTime)))
		store.Heal()
		b.rate.Store(0)
	}
}

// day is one workload and one fix, which go from one region to another.
type day struct {
	*calm
	from, to string
	began    time.Time
	speedUp  func()

	bulk    []v1.Version
	started time.Time // when d.to became a target of bulk
	fixed   bool

	interruptions int64 // how often a node of either region went away during the work

	unique            int64 // the bytes that d.to lacks
	unsaved           int64 // what a node of d.to had received, and not yet stored when it stopped
	delivered, stored int64 // the counters at the beginning
}

func (c *calm) beginDay(w workload) *day {
	from := pick(c.sim, []string{"a", "a", "b"})
	to := pick(c.sim, keepIf(c.storeRegions(), func(region string) bool { return region != from }))
	return c.beginDayOn(from, to, w)
}

func (c *calm) beginDayOn(from, to string, w workload) *day {
	d := &day{calm: c, from: from, to: to, began: time.Now()}
	c.note("DAY: from %s to %s; %s leads", d.from, d.to, c.leader.name)
	d.delivered, _ = d.inbound()
	d.stored = c.buckets[d.to].written.Load()
	c.today = d
	w(d)
	return d
}

func (c *calm) storeRegions() []string { return slices.Sorted(maps.Keys(c.buckets)) }

// inbound returns the bytes that the nodes of d.to have received from other regions, and the number of those links.
func (d *day) inbound() (bytes, links int64) {
	for _, to := range d.nodesOf(d.to) {
		for _, from := range d.nodes {
			if from.region != d.to {
				bytes += d.net.Delivered(from.ip, to.ip)
				links++
			}
		}
	}
	return bytes, links
}

// slowLink gives the link a bandwidth limit, or a long round trip and a low rate for each connection.
func (d *day) slowLink() {
	if d.oneIn(2) {
		d.limitLink()
	} else {
		d.shapeLink()
	}
}

func (d *day) shapeLink() {
	d.note("the link is slow")
	shape := func(s simnet.Shape) {
		for _, from := range d.nodesOf(d.from) {
			for _, to := range d.nodesOf(d.to) {
				d.net.Shape(from.ip, to.ip, s)
			}
		}
	}
	shape(simnet.Shape{Rate: 96 << 10, Delay: 100 * time.Millisecond})
	d.speedUp = func() { shape(simnet.Shape{}) }
}

func (d *day) limitLink() {
	d.note("the link has a limit")
	limit := v1.LimitRequest{From: d.from, To: d.to, Rate: "256KiB/s"}
	d.update("set a limit", func(ctx context.Context, s *session) error {
		_, err := s.PutLimit(ctx, limit)
		return err
	})
	d.speedUp = func() {
		d.update("remove the limit", func(ctx context.Context, s *session) error { return s.RemoveLimit(ctx, limit) })
	}
}

// newData returns bytes that d.to will need.
func (d *day) newData(size int) []byte {
	d.unique += int64(size)
	return d.randomBytes(size)
}

func (d *day) stage(image string, data []byte) {
	v := v1.Version{Image: image, Name: d.name("2.0."), ExcludeFromLatest: image == stableImage}
	d.bulk = append(d.bulk, d.publishIn(d.from, v, data))
}

// startWork adds d.to to the staged versions, unless it has done so before.
func (d *day) startWork() {
	if !d.started.IsZero() {
		return
	}
	d.started = time.Now()
	d.note("the work starts")
	patch := v1.VersionPatch{TargetRegions: new(targetsOf([]string{d.from, d.to}))}
	for _, v := range d.bulk {
		d.update("add a region", func(ctx context.Context, s *session) error {
			_, err := s.PatchVersion(ctx, v.Gallery, v.Image, v.Name, patch, client.Precondition{})
			return err
		})
	}
}

// releaseFix publishes the day's fix, unless it has done so before, and requires that it arrives at once.
func (d *day) releaseFix() {
	if d.fixed {
		return
	}
	d.fixed = true
	v := v1.Version{Image: stableImage, Name: d.name("1.0.")}
	v = d.publishIn(d.from, v, slices.Concat(d.stable, d.newData(fixSize)), d.to)
	released := time.Now()
	if err := d.awaitComplete(fixLimit, v, d.to); err != nil {
		d.report(fixesPass, "the fix is not complete after %v: %v", fixLimit, err)
		d.bulk = append(d.bulk, v)
		return
	}
	d.note("the fix took %.1f s", time.Since(released).Seconds())
}

// noteAbsence records one interruption: that of a node, or of its whole site.
func (d *day) noteAbsence(m *machine) {
	if !d.started.IsZero() && (m.region == d.from || m.region == d.to) {
		d.interruptions++
	}
}

// excuseUnsaved allows a region to receive again what was only in memory when one of its nodes stopped.
func (d *day) excuseUnsaved(region string) {
	if region == d.to {
		delivered, _ := d.inbound()
		d.unsaved = max(d.unsaved, delivered-d.delivered-(d.buckets[d.to].written.Load()-d.stored))
	}
}

// finish waits for the day's work, and compares the bytes that have arrived with those that were missing.
func (d *day) finish() {
	d.pause(0, 10)
	d.speedUp()
	for _, v := range d.bulk {
		if err := d.awaitComplete(bulkLimit, v, d.to); err != nil {
			d.violate(workCompletes, "after %v: %v", bulkLimit, err)
		}
	}
	delivered, links := d.inbound()
	delivered -= d.delivered
	allowed := d.unique*110/100 + inFlight + d.unsaved + links*chatterRate*int64(time.Since(d.began).Seconds())
	allowed += d.interruptions * inFlight
	balance := fmt.Sprintf("%s received %d KiB for %d KiB; %d KiB are allowed", d.to, delivered>>10, d.unique>>10, allowed>>10)
	d.note("%s", balance)
	if delivered > allowed || delivered < d.unique {
		d.report(sentOnce, "%s", balance)
	}
	d.today = nil
}

func (c *calm) randomBytes(size int) []byte {
	data := make([]byte, size)
	_, err := io.ReadFull(disks.Stream(c.rand.Uint64()), data)
	c.require(err)
	return data
}

// update makes a write at a voter that is present.
func (c *calm) update(what string, do call) {
	c.t.Helper()
	c.insist(what, keepIf(c.voters, c.isPresent)[0], do)
}

func (c *calm) newImage() string { return c.createImage(c.name("image")) }

func (c *calm) createImage(name string) string {
	c.update("create an image", func(ctx context.Context, s *session) error {
		_, err := s.PutImage(ctx, v1.Image{Gallery: calmGallery, Name: name, OSType: "Linux", OSState: "Generalized",
			HyperVGeneration: "V2", Architecture: "x64", Publisher: "p", Offer: "o", SKU: name}, client.Precondition{})
		return err
	})
	return name
}

// publishStable gives every region the disk that the fixes are based on.
func (c *calm) publishStable() {
	c.update("create a gallery", func(ctx context.Context, s *session) error {
		_, err := s.PutGallery(ctx, v1.Gallery{Name: calmGallery, Location: "a"}, client.Precondition{})
		return err
	})
	c.stable = c.randomBytes(stableSize)
	v := c.publishIn("a", v1.Version{Image: c.createImage(stableImage), Name: stableVersion}, c.stable, c.storeRegions()...)
	for _, region := range c.storeRegions() {
		if err := c.awaitComplete(fixLimit, v, region); err != nil {
			c.violate(workCompletes, "%v", err)
		}
	}
}

// publishSmall releases a tiny disk to all regions, so that nodes that are away miss a change of their catalogs.
func (c *calm) publishSmall() {
	if !c.isAway("a") {
		c.publishIn("a", v1.Version{Image: c.newImage(), Name: stableVersion}, c.randomBytes(4<<10), c.storeRegions()...)
	}
}

// publishIn uploads a disk in a region, and creates a version for that region and some more.
func (c *calm) publishIn(region string, v v1.Version, data servetest.Disk, more ...string) v1.Version {
	c.t.Helper()
	v.Gallery, v.Location, v.TargetRegions = calmGallery, region, targetsOf(append(more, region))
	m, id := c.nodesOf(region)[0], uuid.NewString()
	request := func(_ context.Context, fresh bool) (v1.UploadRequest, error) {
		if fresh {
			id = uuid.NewString()
		}
		r := v1.UploadRequest{ID: id, Size: data.Size()}
		if v.Image == stableImage && v.Name != stableVersion {
			r.Base = []string{calmGallery + "/" + stableImage + "/" + stableVersion}
		}
		return r, nil
	}
	c.insist("upload "+v.Name, m, func(ctx context.Context, s *session) error {
		options := publish.Options{Pool: uploadBuffers(), Workers: 1, TempDir: c.dir}
		u, _, err := s.PublishDisk(ctx, request, data, options, func(string) {})
		v.Disks = []v1.Disk{{LUN: gallery.LUNOS, Disk: u.Disk}}
		return err
	})
	c.insist("create "+v.Name, m, func(ctx context.Context, s *session) error {
		_, err := s.PutVersion(ctx, v, client.Precondition{})
		return err
	})
	return v
}

// awaitComplete returns the state of a version in a region as an error, unless it is complete within the limit.
func (c *calm) awaitComplete(limit time.Duration, v v1.Version, region string) error {
	for end := time.Now().Add(limit); ; <-time.After(time.Second) {
		err := c.try(c.operator, c.nodesOf(region)[0], func(ctx context.Context, s *session) error {
			status, err := s.VersionStatus(ctx, v.Gallery, v.Image, v.Name)
			i := slices.IndexFunc(status.Regions, func(r v1.RegionStatus) bool { return r.Region == region })
			if i < 0 || status.Regions[i].State == "Completed" {
				return errUnless(err, i >= 0, status)
			}
			r := status.Regions[i].Replicas[0]
			return fmt.Errorf("%s/%s is %s in %s with %d bytes left: %s (%s) %s",
				v.Image, v.Name, r.State, region, r.Left, r.Step, r.ETANote, r.LastError)
		})
		if err == nil || time.Now().After(end) {
			return err
		}
	}
}

// bucket is a store whose concurrent writes share one rate equally.
type bucket struct {
	*memory.Store
	rate    atomic.Int64 // in bytes per second; 0 means no limit
	written atomic.Int64

	mu   sync.Mutex
	free time.Time // when the slices that have begun are written
}

// Put implements blobstore.Store.
func (b *bucket) Put(ctx context.Context, key string, data []byte) error {
	for slice := range slices.Chunk(data, 32<<10) {
		if err := backoff.Sleep(ctx, b.reserve(len(slice))); err != nil {
			return err
		}
	}
	b.written.Add(int64(len(data)))
	return b.Store.Put(ctx, key, data)
}

// reserve returns how long it takes until some more bytes are written.
func (b *bucket) reserve(bytes int) time.Duration {
	rate := b.rate.Load()
	if rate == 0 {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	wait := max(0, time.Until(b.free)) + time.Duration(bytes)*time.Second/time.Duration(rate)
	b.free = time.Now().Add(wait)
	return wait
}
