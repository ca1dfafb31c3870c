package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/testing/harness/faults"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
	"loggia/transfer/serve/servetest"
)

// smallEntry returns a version with a small disk of its own.
func smallEntry(serial int, targets ...string) *entry {
	disk := servetest.Solid(rand.New(rand.NewPCG(2, uint64(serial))), 32<<10)
	return &entry{name: fmt.Sprint("1.0.", serial), targets: targets, disk: disk}
}

// publishAs publishes an entry in its first region, with a given upload. tell gets the client's notes.
func (c *cluster) publishAs(ctx context.Context, upload string, e *entry, tell func(string)) error {
	cl := c.client(e.targets[0])
	defer cl.Close()
	request := func(context.Context, bool) (v1.UploadRequest, error) {
		return v1.UploadRequest{ID: upload, Size: e.disk.Size(), Base: []string{}}, nil
	}
	u, _, err := cl.PublishDisk(ctx, request, e.disk, publish.Options{Pool: buffer.New(32 << 20), Workers: 1, TempDir: c.dir}, tell)
	if err != nil {
		return err
	}
	v := v1.Version{Gallery: "g", Image: "i", Name: e.name, Location: e.targets[0], Disks: []v1.Disk{{LUN: gallery.LUNOS, Disk: u.Disk}}}
	for _, region := range e.targets {
		v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: region})
	}
	return c.within(time.Minute, func() error {
		_, err := cl.PutVersion(ctx, v, client.Precondition{})
		return err
	})
}

// collectionIn returns the state of a region's only repository.
func (c *cluster) collectionIn(cl *client.Client, region string) (found v1.Collection) {
	c.t.Helper()
	c.await(time.Minute, "the state of garbage collection", func() error {
		all, err := cl.Collections(c.t.Context(), region, "")
		if err == nil {
			found = all.Value[0]
		}
		return err
	})
	return found
}

// awaitCollection waits until a run has served a request.
func (c *cluster) awaitCollection(cl *client.Client, region string, asked v1.Collecting) (last v1.Collection) {
	c.t.Helper()
	c.await(15*time.Minute, "garbage collection", func() error {
		if last = c.collectionIn(cl, region); last.Answered < asked.Request {
			return fmt.Errorf("%+v", last)
		}
		return nil
	})
	return last
}

// Publishes overtake a slow collection until it fences them off. They continue after its commit, or after its node's death.
func TestFenceOfACollection(t *testing.T) {
	for _, killed := range []bool{false, true} {
		t.Run(fmt.Sprint("killed=", killed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { fenceOfACollection(t, killed) })
		})
	}
}

func fenceOfACollection(t *testing.T, killed bool) {
	c := found(t, 1, "a1", "b1", "b2", "c1")
	c.prepare()
	cl := c.client("a")
	defer cl.Close()
	garbage := smallEntry(1, "b")
	c.require(c.publishAs(t.Context(), uuid.NewString(), garbage, func(string) {}))
	c.require(cl.DeleteVersion(t.Context(), "g", "i", garbage.name, client.Precondition{}))
	c.regions["b"].store.Add(faults.Rule{Op: faults.Put, Contains: "/g/", Delay: 3 * time.Second})
	c.regions["b"].store.Add(faults.Rule{Op: faults.Get, Contains: "/m/", Delay: time.Second})

	published, fenced := &book{}, make(chan struct{})
	noteFence := sync.OnceFunc(func() { close(fenced) })
	working, stop := context.WithCancel(t.Context())
	var publishers sync.WaitGroup
	defer publishers.Wait()
	defer stop()
	for i, targets := range [][]string{{"b"}, {"a", "b"}} { // uploads and replications complete in region b
		publishers.Go(func() {
			for serial := 1000 * (i + 1); backoff.Sleep(working, time.Duration(1+3*i)*time.Second) == nil; serial++ {
				e, began := smallEntry(serial, targets...), time.Now()
				err := c.publishAs(t.Context(), uuid.NewString(), e, func(note string) {
					if strings.Contains(note, "garbage collection is changing") {
						noteFence()
					}
				})
				if took := time.Since(began); err != nil || took > 2*time.Minute {
					t.Errorf("publish of %s, after %v: %v", e.name, took, err)
					return
				}
				published.add(e)
			}
		})
	}

	asked, err := cl.Collect(t.Context(), v1.CollectRequest{Region: "b"})
	c.require(err)
	select {
	case <-fenced:
	case <-time.After(2 * time.Minute):
		t.Fatalf("no publish has met a fence: %+v", c.collectionIn(cl, "b"))
	}
	if killed {
		id := c.collectionIn(cl, "b").Collecting
		at := slices.IndexFunc(c.nodes, func(m *machine) bool { return string(m.ID()) == id })
		if at < 0 {
			t.Fatal("the collection has ended before its node could be killed")
		}
		c.kill(c.nodes[at])
		stop()
		publishers.Wait() // without that node
		c.start(c.nodes[at])
		c.ready(c.nodes[at])
	}
	if last := c.awaitCollection(cl, "b", asked); last.State == "Stopped" || last.GarbageObjects == 0 {
		t.Errorf("the collection: %+v", last)
	}
	stop()
	publishers.Wait()
	c.regions["b"].store.Heal()
	<-time.After(6 * time.Minute) // the grace period
	c.checkAcknowledged(published)
}
