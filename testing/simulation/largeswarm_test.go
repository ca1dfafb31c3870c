//go:build full

package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/testing/harness/seeded"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
	"loggia/transfer/serve/servetest"
)

const (
	swarmRegions = 13 // the origin, the core and 4 more; 6 of them do not vote
	swarmCore    = 8
	swarmOrigin  = "a"
)

// TestLargeSwarm replicates versions to more regions than the core of a swarm holds: first undisturbed, then while
// regions fail. Every region must end up with the right bytes.
func TestLargeSwarm(t *testing.T) {
	seed := seeded.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		var names, targets []string
		for i := range swarmRegions {
			targets = append(targets, string(rune('a'+i)))
			names = append(names, targets[i]+"1")
		}
		c, r := found(t, seed, names...), rand.New(rand.NewPCG(seed, 0))
		c.prepare()
		cl := c.client(swarmOrigin)
		defer cl.Close()
		_, err := cl.PutLimit(t.Context(), v1.LimitRequest{From: swarmOrigin, Rate: "1500kB/s"})
		c.require(err)

		c.note("the cluster is ready")
		calm := &entry{name: "1.0.0", targets: targets, disk: servetest.Solid(r, 6<<20)}
		c.publishEntry(cl, calm)
		// A region outside the core turns to the origin if an upstream region finishes in the middle of a request.
		if users := c.awaitSwarm(cl, calm); len(users) == 0 || len(users) > swarmCore+2 {
			t.Errorf("regions %v used the origin, want about %d of them", users, swarmCore)
		}
		c.checkReadYourWrites(c.nodes[swarmRegions-2], c.nodes[swarmRegions-1])

		troubled := &entry{name: "2.0.0", targets: targets, disk: servetest.Solid(r, 6<<20)}
		c.publishEntry(cl, troubled)
		<-time.After(time.Duration(500+r.IntN(1500)) * time.Millisecond)
		// The first 7 nodes vote, so at most 3 of them may fail.
		voters, others := slices.Clone(c.nodes[1:7]), slices.Clone(c.nodes[7:])
		r.Shuffle(len(voters), func(i, j int) { voters[i], voters[j] = voters[j], voters[i] })
		r.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
		killed, isolated := []*machine{voters[0], others[0], others[1]}, []*machine{voters[1], others[2]}
		survivors := &entry{name: troubled.name}
		for _, m := range c.nodes {
			if slices.Contains(killed, m) || slices.Contains(isolated, m) {
				c.net.Isolate(m.ip) // all at once, since a kill takes time
			} else {
				survivors.targets = append(survivors.targets, m.region)
			}
		}
		c.awaitSwarm(cl, survivors)
		for _, m := range killed {
			c.kill(m)
			c.start(m)
		}
		c.net.HealAll()
		c.awaitSwarm(cl, troubled)
		c.checkAcknowledged(&book{versions: []*entry{calm, troubled}})
	})
}

func (c *cluster) publishEntry(cl *client.Client, e *entry) {
	c.t.Helper()
	request := func(context.Context, bool) (v1.UploadRequest, error) {
		return v1.UploadRequest{ID: uuid.NewString(), Size: e.disk.Size()}, nil
	}
	options := publish.Options{Pool: buffer.New(32 << 20), Workers: 2, TempDir: c.dir}
	u, _, err := cl.PublishDisk(c.t.Context(), request, e.disk, options, func(string) {})
	c.require(err)
	v := v1.Version{Gallery: "g", Image: "i", Name: e.name, Disks: []v1.Disk{{LUN: gallery.LUNOS, Disk: u.Disk}}}
	for _, region := range e.targets {
		v.TargetRegions = append(v.TargetRegions, v1.TargetRegion{Name: region})
	}
	_, err = cl.PutVersion(c.t.Context(), v, client.Precondition{})
	c.require(err)
}

// awaitSwarm waits until the entry's targets are complete, and returns those that it saw download from the origin.
func (c *cluster) awaitSwarm(cl *client.Client, e *entry) (originUsers []string) {
	c.t.Helper()
	c.require(c.within(5*time.Minute, func() error {
		status, err := cl.VersionStatus(c.t.Context(), "g", "i", e.name)
		for _, region := range status.Regions {
			if region.State != "Completed" && slices.Contains(e.targets, region.Region) {
				err = fmt.Errorf("%s is not complete: %+v", e.name, region)
			}
			for _, replica := range region.Replicas {
				fromOrigin := func(s v1.ReplicaSource) bool { return s.Name == swarmOrigin && s.Bytes > 0 }
				if slices.ContainsFunc(replica.Sources, fromOrigin) && !slices.Contains(originUsers, region.Region) {
					originUsers = append(originUsers, region.Region)
				}
			}
		}
		return err
	}))
	c.note("%s is complete in %d regions; %d used the origin", e.name, len(e.targets), len(originUsers))
	return originUsers
}

// checkReadYourWrites writes through one non-voter faster than the leader sends batches, and reads through both.
func (c *cluster) checkReadYourWrites(writer, reader *machine) {
	w, r := c.client(writer.region), c.client(reader.region)
	defer w.Close()
	defer r.Close()
	for i := range 10 {
		want := fmt.Sprint("revision ", i)
		_, err := w.PutGallery(c.t.Context(), v1.Gallery{Name: "notes", Location: swarmOrigin, Description: want}, client.Precondition{})
		c.require(err)
		if got, err := w.Gallery(c.t.Context(), "notes"); err != nil || got.Description != want {
			c.t.Errorf("%s wrote %q and reads %q: %v", writer.name, want, got.Description, err)
		}
		if got, err := r.Gallery(c.t.Context(), "notes"); err != nil || got.Description != want {
			c.t.Errorf("%s wrote %q, and %s reads %q: %v", writer.name, want, reader.name, got.Description, err)
		}
	}
}
