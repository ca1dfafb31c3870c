//go:build full

package simulation

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/transfer/publish"
	"loggia/transfer/pull"
	"loggia/transfer/serve/servetest"
)

const (
	liveGallery  = "private"
	liveDiskSize = 64 << 10
	backlogSize  = 4
	// attemptTimeout is how long a user waits before repeating a request.
	attemptTimeout = 15 * time.Second
)

// build is a version of the one image that the liveness mode uses.
type build struct {
	name string
	data servetest.Disk
}

// errUnless returns err, or else an error that shows got if ok is false.
func errUnless(err error, ok bool, got any) error {
	if err == nil && !ok {
		text, _ := json.Marshal(got)
		return fmt.Errorf("got %s", text)
	}
	return err
}

// expect repeats a call of the tenant until it has succeeded at each of the nodes. All of that must happen within limit.
func (l *liveness) expect(p property, limit time.Duration, what string, do call, at ...*machine) {
	l.t.Helper()
	l.expectAs(l.owner.user, p, limit, what, do, at...)
}

func (l *liveness) expectAs(u *user, p property, limit time.Duration, what string, do call, at ...*machine) {
	l.t.Helper()
	began := time.Now()
	for _, m := range at {
		var last error
		for {
			left := limit - time.Since(began)
			if left <= 0 && l.handedOverLate() {
				l.checkWrites(l.core)
				began = time.Now()
				continue
			}
			if left <= 0 {
				l.violate(p, "%s at %s, within %v: %v", what, m.name, limit, last)
			}
			ctx, cancel := context.WithTimeout(l.t.Context(), min(left, attemptTimeout))
			err := do(ctx, l.session(u, m))
			if last == nil || ctx.Err() == nil {
				last = err
			}
			cancel()
			if err == nil {
				break
			}
			<-time.After(min(250*time.Millisecond+time.Since(began)/10, 2*time.Second))
		}
	}
	l.note("    %s: %.1f s", what, time.Since(began).Seconds())
}

// startWork creates versions, a channel and hosts, and returns while replications are running.
func (l *liveness) startWork() {
	l.encrypted = l.oneIn(3)
	for _, m := range l.nodes {
		l.note("%s is %s; voter: %t, core: %t", m.name, m.ID(), slices.Contains(l.voters, m), l.inCore(m))
	}
	l.owner = l.createTenant("ann")
	l.createGalleries(l.owner)
	if l.encrypted {
		l.must(l.owner.user, "create an encryption set", arm(http.MethodPut, l.owner.encryptionSet(), disksAPI,
			object{"location": "a", "properties": object{"activeKey": object{"keyUrl": "https://loggia.invalid/keys/key/1"}}}))
	}

	outsider := pick(l.sim, l.outside())
	l.released = l.publishBuild(outsider, l.regionNames()...)
	for range backlogSize {
		l.backlog = append(l.backlog, l.publishBuild(outsider))
	}
	insider := pick(l.sim, l.core)
	l.underway = []build{l.publishBuild(outsider, insider.region), l.publishBuild(insider)}
	l.awaitReplicas(l.released, time.Minute, l.regionNames()...)
	l.awaitReplicas(l.underway[0], time.Minute, insider.region)
	l.must(l.owner.user, "set the channel", func(ctx context.Context, c *session) error {
		_, err := c.SetChannel(ctx, liveGallery, "os", "stable", v1.ChannelRequest{Version: l.released.name}, client.Precondition{})
		return err
	})
	for _, region := range l.coreRegions()[:2] {
		l.startHost(region)
	}
	l.awaitHosts(hostsFollow, time.Minute, l.released)

	for _, b := range l.underway {
		l.targetAllRegions(b)
	}
	<-time.After(time.Duration(l.rand.IntN(300)) * time.Millisecond)
}

func targetsOf(regions []string) (targets []v1.TargetRegion) {
	for _, name := range slices.Compact(slices.Sorted(slices.Values(regions))) {
		targets = append(targets, v1.TargetRegion{Name: name})
	}
	return targets
}

// publishBuild publishes new data at a node, for its region and some more.
func (l *liveness) publishBuild(m *machine, more ...string) build {
	l.t.Helper()
	b := build{l.name("1.0."), servetest.Solid(l.rand, liveDiskSize)}
	l.publish(b, m, more...)
	return b
}

func (l *liveness) publish(b build, m *machine, more ...string) {
	l.t.Helper()
	v := v1.Version{Gallery: liveGallery, Image: "os", Name: b.name, Location: m.region, TargetRegions: targetsOf(append(more, m.region))}
	if l.encrypted {
		v.EncryptionSet = l.owner.encryptionSet()
	}
	id := galleryState{owner: l.owner, name: liveGallery}.id() + "/images/os/versions/" + b.name
	request := func(context.Context, bool) (v1.UploadRequest, error) {
		return v1.UploadRequest{ID: uuid.NewString(), Target: id, Size: liveDiskSize, EncryptionSet: v.EncryptionSet}, nil
	}
	l.expect(coreWrites, writeLimit, "upload "+b.name+" to "+m.name, func(ctx context.Context, c *session) error {
		options := publish.Options{Pool: uploadBuffers(), Workers: 1, InFlight: 1, Batch: 2 << 20, TempDir: l.dir}
		u, _, err := c.PublishDisk(ctx, request, b.data, options, func(string) {})
		v.Disks = []v1.Disk{{LUN: gallery.LUNOS, Disk: u.Disk}}
		return err
	}, m)
	l.expect(coreWrites, writeLimit, "create "+b.name, func(ctx context.Context, c *session) error {
		_, err := c.PutVersion(ctx, v, client.Precondition{})
		return err
	}, m)
}

// pullWithSeed requires that a node serves a pull with deltas at the first attempt.
func (l *liveness) pullWithSeed(m *machine, b, seed build) {
	l.t.Helper()
	l.expect(coreRollsOut, attemptTimeout, "pull with a seed", func(ctx context.Context, c *session) error {
		v, err := c.Version(ctx, liveGallery, "os", b.name, "")
		if err != nil {
			return err
		}
		root, err := digest.Parse(v.Disks[0].Root)
		l.require(err)
		o := pull.Options{Root: root, Out: filepath.Join(l.t.TempDir(), "disk"), NoSync: true, TempDir: l.dir}
		o.Seed, o.Deltas = seed.data, pull.DeltasAlways
		_, err = pull.Run(ctx, c.Disk(liveGallery, "os", b.name, gallery.LUNOS), o)
		return err
	}, m)
}

func (l *liveness) targetAllRegions(b build) {
	l.t.Helper()
	l.change("add all regions to "+b.name, func(ctx context.Context, c *session) error {
		patch := v1.VersionPatch{TargetRegions: new(targetsOf(l.regionNames()))}
		_, err := c.PatchVersion(ctx, liveGallery, "os", b.name, patch, client.Precondition{})
		return err
	})
}

// change makes a write at some node of the core. A conflict is the response to a repetition of one that took effect.
func (l *liveness) change(what string, do call) {
	l.t.Helper()
	inDoubt := false
	l.expect(coreWrites, writeLimit, what, func(ctx context.Context, c *session) error {
		err := do(ctx, c)
		if inDoubt && is(err, gallery.ErrConflict) {
			return nil
		}
		inDoubt = inDoubt || !isRefusal(err)
		return err
	}, pick(l.sim, l.core))
}

// startHost runs an agent that knows all nodes of its region, including those outside the core.
func (l *liveness) startHost(region string) {
	h := &agentProcess{gallery: liveGallery, region: region, dir: l.t.TempDir()}
	l.must(l.owner.user, "add a host in "+region, func(ctx context.Context, c *session) error {
		added, err := c.AddHost(ctx, v1.HostRequest{Name: "host-" + region, Scope: []string{liveGallery}, Region: region,
			Labels: map[string]string{"ring": fmt.Sprint(len(l.hosts))}})
		h.token = added.Token
		return err
	})
	h.start(l.sim)
	l.t.Cleanup(h.stop)
	l.hosts = append(l.hosts, h)
}
