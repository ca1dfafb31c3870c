package digests

import (
	"context"
	"crypto/sha256"
	"crypto/sha512"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/chunks"
	"loggia/api/fileserver"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/controller/controllertest"
	"loggia/node/nodetest"
	"loggia/node/status"
	"loggia/testing/harness/memservice"
)

// rig runs a controller for the nodes of north and south. A disk's bytes are its id.
type rig struct {
	*memservice.Cluster
	image gallery.Image

	mu                   sync.Mutex
	reads                []string // REGION VERSION of each pass
	unreadable, noLeader bool
}

func newRig(t *testing.T) *rig {
	r := &rig{Cluster: memservice.New(t)}
	r.image = r.AddImage()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(func() { cancel(); running.Wait() })
	for _, node := range r.Machine.View().Nodes("") {
		c := r.controller(node)
		running.Go(func() { _ = c.Run(ctx) })
	}
	return r
}

// disks is what the node of one region reads.
type disks struct {
	*rig
	region gallery.RegionName
}

func (d disks) Source(_ context.Context, row *gallery.ImageVersion, lun int, _ fileserver.Format, _ chunks.Hints) (fileserver.Source, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.reads = append(d.reads, string(d.region)+" "+row.Ref.Version.String()); d.unreadable {
		return fileserver.Source{}, errors.New(strings.Repeat("ü", 300) + " is unreadable")
	}
	disk := row.Disks[lun+1].Disk
	return fileserver.Source{Open: func(context.Context) (fileserver.File, error) {
		return fileserver.File{ReaderAt: strings.NewReader(string(disk)), Size: int64(len(disk)), Disk: disk}, nil
	}}, nil
}

func (r *rig) controller(node *gallery.Node) *Controller {
	c := New(Options{Self: node.ID, State: r.Machine, Nodes: controllertest.Liveness(func(gallery.NodeID) bool { return true }),
		Disks: disks{r, node.Region}, Reports: nodetest.Log(r.report), Clock: steady.System{}, Log: slog.New(slog.DiscardHandler)})
	c.sliceBytes = 12 // a disk takes 3 steps
	return c
}

func (r *rig) report(ctx context.Context, c command.Command) (command.Result, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.noLeader {
		return command.Result{}, &gallery.Error{Kind: gallery.ErrNoLeader}
	}
	result, err := r.Propose(ctx, command.Header{Time: time.Now()}, c)
	return result, errors.Join(err, result.Failure())
}

func (r *rig) set(flag *bool, value bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	*flag = value
}

// readsAfter lets time pass and returns the passes since the last call.
func (r *rig) readsAfter(d time.Duration) (reads []string) {
	<-time.After(d)
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	reads, r.reads = r.reads, nil
	return reads
}

func (r *rig) publish(number gallery.Version, region gallery.RegionName, disks int) *gallery.ImageVersion {
	row := gallery.ImageVersion{Ref: gallery.VersionRef{ImageRef: r.image.Ref, Version: number}, Location: region,
		ResourceGroup: r.image.ResourceGroup}
	tenant := r.Machine.View().Gallery(r.image.Ref.GalleryRef).Tenant
	for i := range disks {
		row.Disks = append(row.Disks, gallery.VersionDisk{LUN: i - 1, Disk: r.UploadDiskOf(tenant, region)})
	}
	return r.Apply(&command.VersionPut{Version: row}).(*gallery.ImageVersion)
}

func (r *rig) createFeed(name string) {
	r.Apply(&command.FeedCreate{Feed: gallery.Feed{Name: name, Gallery: r.image.Ref.GalleryRef}})
}

func TestEachDiskIsReadOnceWhereItIs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for _, major := range []uint32{4, 1, 2} {
			r.publish(gallery.Version{Major: major}, "north", 1)
			<-time.After(time.Second)
		}
		if reads := r.readsAfter(time.Hour); len(reads) > 0 {
			t.Errorf("without a feed: %v", reads)
		}
		r.createFeed("a")
		r.createFeed("b")
		if got, want := r.readsAfter(time.Hour), []string{"north 4.0.0", "north 2.0.0", "north 1.0.0"}; !slices.Equal(got, want) {
			t.Errorf("got %v, want latest first and then the newest: %v", got, want)
		}

		r.set(&r.noLeader, true)
		v := r.publish(gallery.Version{Major: 5}, "south", 2)
		reads := r.readsAfter(time.Minute)
		r.set(&r.noLeader, false)
		if reads = append(reads, r.readsAfter(time.Minute)...); !slices.Equal(reads, []string{"south 5.0.0", "south 5.0.0"}) {
			t.Errorf("two disks through an election: %v", reads)
		}
		for i, file := range r.Machine.View().FeedDigests(v.Ref).Files {
			if content := []byte(v.Disks[i].Disk); file.SHA256 != sha256.Sum256(content) || file.SHA512 != sha512.Sum512(content) {
				t.Errorf("wrong digests of LUN %d", file.LUN)
			}
		}
	})
}

func TestFailuresShowAndAreRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		reported := func() bool {
			for _, p := range status.Problems(r.Machine.View(), time.Now()) {
				if p.Check == "feeds" {
					return true
				}
			}
			return false
		}
		r.set(&r.unreadable, true)
		r.createFeed("a")
		v := r.publish(gallery.Version{Major: 1}, "north", 1)
		if reads := r.readsAfter(time.Hour); len(reads) < 5 || len(reads) > 20 {
			t.Errorf("%d attempts in an hour", len(reads))
		}
		if f, err := r.Feeds.Feed(r.Operator, "a"); err != nil || !strings.HasPrefix(f.Failure, "g/i/1.0.0: ü") || !reported() {
			t.Errorf("the failure is not shown: %+v, %v", f, err)
		}
		r.set(&r.unreadable, false)
		if r.readsAfter(lastRetry + time.Minute); !r.Machine.View().FeedDigests(v.Ref).Complete() || reported() {
			t.Error("the failure did not clear")
		}
	})
}

func TestWorkPassesToAnotherNode(t *testing.T) {
	r := &rig{Cluster: memservice.New(t)}
	r.image = r.AddImage()
	first := r.Machine.View().Nodes("north")[0]
	second := *first
	second.ID, second.Address = "00000000-0000-4000-8000-000000000002", "north-2.example:7443"
	token := gallery.JoinToken{ID: gallery.TokenID(second.ID), Hash: sha256.Sum256(nil), Region: "north", Seat: gallery.SeatVoter,
		Expires: time.Now().Add(time.Hour), Uses: 1}
	r.Apply(&command.JoinTokenPut{Token: token})
	r.Apply(&command.NodeJoin{Node: second, Token: token.ID, Hash: token.Hash})
	row := r.publish(gallery.Version{Major: 1}, "north", 1)

	var dead gallery.NodeID
	c, v := New(Options{Nodes: controllertest.Liveness(func(id gallery.NodeID) bool { return id != dead })}), r.Machine.View()
	owner := c.candidates(v, row, nil)[0].ID
	afterFailure := c.candidates(v, row, &gallery.FeedDigests{Failures: 1})[0].ID
	dead = owner
	if afterDeath := c.candidates(v, row, nil)[0].ID; afterDeath == owner || afterFailure != afterDeath || v.Node(afterDeath).Region != "north" {
		t.Errorf("owner %s, after a failure %s, after its death %s", owner, afterFailure, afterDeath)
	}
}

func TestTenantsTakeTurns(t *testing.T) {
	r := &rig{Cluster: memservice.New(t)}
	r.image = r.AddImage()
	c := r.controller(r.Machine.View().Nodes("north")[0])
	steps := func(n int) {
		for range n {
			c.step(t.Context(), r.Machine.View())
		}
	}
	complete := func(row *gallery.ImageVersion) bool { return r.Machine.View().FeedDigests(row.Ref).Complete() }
	r.createFeed("a")
	large := r.publish(gallery.Version{Major: 1}, "north", 4)
	steps(1)

	r.image.Ref.Subscription = r.AddTenant("acme")
	r.Must(r.Galleries.UpdateGallery(r.Operator, r.image.Ref.GalleryRef, resource.Write{}, func(*gallery.Gallery) error { return nil }))
	r.Apply(&command.ImagePut{Image: r.image})
	r.createFeed("a")
	small := r.publish(gallery.Version{Major: 2}, "north", 1)
	if steps(3); !complete(small) || complete(large) {
		t.Errorf("small is complete: %v, large: %v", complete(small), complete(large))
	}
	if steps(8); !complete(large) || len(r.reads) != 5 {
		t.Errorf("large is complete: %v, after opening %v", complete(large), r.reads)
	}

	revoked := r.publish(gallery.Version{Major: 3}, "north", 1)
	steps(1)
	r.Apply(&command.VersionRevoke{Ref: revoked.Ref, Reason: "bad"})
	if steps(1); len(c.jobs) > 0 {
		t.Error("a revoked version is still being read")
	}
}
