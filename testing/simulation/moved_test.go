package simulation

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore"
)

// The remaining replica passes its read-back, and rots during the grace period of the removed one.
func TestRemainingReplicaIsReadBeforeTheSweep(t *testing.T) {
	for _, how := range []string{"drain", "dropped region"} {
		t.Run(how, func(t *testing.T) {
			withSmallSite(t, 1<<30, []string{"a1", "b1"}, func(c *deltaCluster) {
				ctx := c.t.Context()
				e, remaining := c.removeFromMainOfB(how)
				c.await(time.Minute, "the first read-back", func() error {
					s, err := c.cl.Store(ctx, "b", "main")
					return wantNone(s.Replicas, err)
				})
				_, err := c.cl.Collect(ctx, v1.CollectRequest{Region: "b"})
				c.check(err)
				<-time.After(4 * time.Minute)
				old := c.regions["b"].store
				if len(c.keysWith(ctx, old, "/g/")) == 0 {
					c.t.Fatal("no deletion list is waiting")
				}
				for _, key := range c.keysWith(ctx, remaining, "/p/") {
					c.check(c.corruptObject(remaining, key))
				}
				if how == "dropped region" {
					for _, key := range c.keysWith(ctx, remaining, "/m/") {
						c.check(c.deleteObject(remaining, key))
					}
				}
				c.await(40*time.Minute, "the old packs stay", func() error { return wantNone(len(c.keysWith(ctx, old, "/p/")), nil) })
				c.finish(e)
			})
		})
	}
}

// removeFromMainOfB publishes a version, and takes it out of store b/main. It returns the only store that keeps it.
func (c *deltaCluster) removeFromMainOfB(how string) (*entry, blobstore.Store) {
	ctx := c.t.Context()
	if how == "drain" {
		e := c.begin(c.smallDisk(), "b")
		c.addStoreToB(1 << 30)
		c.await(time.Minute, "drain", func() error { return c.cl.DrainStore(ctx, "b", "main") })
		return e, c.regions["b"].second
	}
	e := c.begin(c.smallDisk(), "a", "b")
	c.awaitReplica(time.Minute, e, "b", "Completed", "")
	e.targets = []string{"a"}
	patch := v1.VersionPatch{TargetRegions: &[]v1.TargetRegion{{Name: "a"}}, AllowRemoval: true}
	_, err := c.cl.PatchVersion(ctx, "g", "i", e.name, patch, client.Precondition{})
	c.check(err)
	c.restartWith(c.nodes[0], "off") // empties its caches
	return e, c.regions["a"].store
}

func (c *deltaCluster) keysWith(ctx context.Context, s blobstore.Store, part string) (keys []string) {
	c.check(s.List(ctx, "", "", func(i blobstore.Info) error {
		if strings.Contains(i.Key, part) {
			keys = append(keys, i.Key)
		}
		return nil
	}))
	return keys
}

func wantNone(left int, err error) error {
	if left > 0 {
		return errors.Join(err, fmt.Errorf("%d are left", left))
	}
	return err
}
