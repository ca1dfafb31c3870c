//go:build full

package simulation

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/gallery"
	"loggia/testing/harness/faults"
	"loggia/transfer/publish"
	"loggia/transfer/serve/servetest"
)

func init() {
	private := func(g galleryState) bool { return g.name == "private" }
	register(operation{"use and delete an encryption set", 1, with((*sim).useAndDeleteSet, private)})
}

func newSetBody(region string) object {
	return object{"location": region, "properties": object{"activeKey": object{"keyUrl": "https://loggia.invalid/keys/key/1"}}}
}

// useAndDeleteSet leaves a repository that garbage collection empties and removes during the later operations and faults.
func (s *sim) useAndDeleteSet(g galleryState) {
	v := s.newVersion(g, "os", pick(s, s.regionNames()), s.newData())
	id := g.owner.group("images") + compute + "/diskEncryptionSets/" + s.name("set")
	s.must(g.owner.user, "create another encryption set", arm(http.MethodPut, id, disksAPI, newSetBody(v.location)))
	s.upload(v.content, v1.UploadRequest{EncryptionSet: id}, s.admission(v))
	s.must(g.owner.user, "delete that encryption set", arm(http.MethodDelete, id, disksAPI, nil))
}

// publishEncrypted creates a set, and version 9.0.0 with it in all regions. It returns the set's id.
func (s *rot) publishEncrypted() (set string) {
	var target string
	s.must("create a set", func(ctx context.Context, cl *client.Client) error {
		sub, err := cl.SubscriptionID(ctx)
		if err != nil {
			return err
		}
		set = sub.Scope() + "/resourceGroups/default" + compute + "/diskEncryptionSets/set"
		target = sub.Scope() + "/resourceGroups/default" + compute + "/galleries/g/images/i/versions/9.0.0"
		_, err = cl.ARM(ctx, client.ARMRequest{Method: http.MethodPut, Path: set, APIVersion: disksAPI, Body: newSetBody("a")}, nil)
		return err
	})
	s.must("publish with it", func(ctx context.Context, cl *client.Client) error {
		disk := servetest.Solid(s.r, 256<<10)
		next := func(context.Context, bool) (v1.UploadRequest, error) {
			return v1.UploadRequest{ID: uuid.NewString(), Size: disk.Size(), EncryptionSet: set, Target: target}, nil
		}
		u, _, err := cl.PublishDisk(ctx, next, disk, publish.Options{Pool: uploadBuffers(), TempDir: s.dir}, func(string) {})
		if err != nil {
			return err
		}
		_, err = cl.PutVersion(ctx, v1.Version{Gallery: "g", Image: "i", Name: "9.0.0", Location: "a", EncryptionSet: set,
			Disks:         []v1.Disk{{LUN: gallery.LUNOS, Disk: u.Disk}},
			TargetRegions: []v1.TargetRegion{{Name: "a"}, {Name: "b"}, {Name: "c"}}}, client.Precondition{})
		return err
	})
	return set
}

// awaitEncryptedRepositories waits until exactly these regions have a repository of an encryption set.
func (s *rot) awaitEncryptedRepositories(want ...string) {
	s.t.Helper()
	s.await(30*time.Minute, fmt.Sprint("encrypted repositories in ", want), func() error {
		return s.try("a", "", func(ctx context.Context, cl *client.Client) error {
			all, err := cl.Collections(ctx, "", "")
			var got []string
			for _, x := range all.Value {
				if gallery.Domain(x.Domain).Encrypted() {
					got = append(got, x.Region)
				}
			}
			if err == nil && !slices.Equal(got, want) {
				err = fmt.Errorf("%+v", all.Value)
			}
			return err
		})
	})
}

// Region b cannot delete at first. Later a restore brings back a state from before the removals.
func TestRepositoriesOfADeletedSetAreRemovedOnceEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &rot{o: newOracle(t), r: servetest.Random(t), timeout: 30 * time.Second}
		s.cluster = foundWith(t, 1, func(m *machine, _ *region) {
			m.conf.Collection.Period, m.conf.Collection.Grace = time.Minute, 10*time.Second
		}, "a1", "b1", "c1")
		s.prepare()
		set := s.publishEncrypted()
		s.awaitEncryptedRepositories("a", "b", "c")
		<-time.After(time.Minute) // the replicas complete
		s.regions["b"].store.Add(faults.Rule{Op: faults.Delete, Contains: "/p/", Err: blobstore.ErrForbidden})
		s.must("delete the version", func(ctx context.Context, cl *client.Client) error {
			return cl.DeleteVersion(ctx, "g", "i", "9.0.0", client.Precondition{})
		})
		s.must("delete the set", func(ctx context.Context, cl *client.Client) error {
			_, err := cl.ARM(ctx, client.ARMRequest{Method: http.MethodDelete, Path: set, APIVersion: disksAPI}, nil)
			return err
		})
		backup := s.backUp()
		s.awaitEncryptedRepositories("b")
		<-time.After(3 * time.Minute)
		s.awaitEncryptedRepositories("b")
		s.regions["b"].store.Heal()
		s.awaitEncryptedRepositories()
		for name, r := range s.regions {
			s.require(r.store.List(t.Context(), "", "", func(i blobstore.Info) error {
				if gallery.Domain(strings.Split(i.Key, "/")[0]).Encrypted() {
					t.Errorf("region %s still has %s", name, i.Key)
				}
				return nil
			}))
		}
		s.restore(backup)
		s.awaitEncryptedRepositories()
	})
}

// The cluster is switched off for a month. Its nodes confirm each other's clocks, so expiry is not held.
func TestTokensAreRemovedAMonthAfterTheyExpire(t *testing.T) {
	inThreeRegions(t, func(c *cluster, cl *client.Client) {
		for name, ttl := range map[string]string{"long ago": "1h", "recently": "20d", "live": "90d"} {
			_, err := cl.CreateToken(c.t.Context(), v1.TokenRequest{Name: name, TTL: ttl})
			c.require(err)
		}
		for _, m := range c.nodes {
			c.stop(m)
		}
		for _, m := range c.nodes {
			m.skew = gallery.ExpiredTokenHistory + 2*time.Hour
			c.start(m)
		}
		for _, m := range c.nodes {
			local := c.client(m.region)
			defer local.Close()
			c.await(15*time.Minute, "the tokens at "+m.name, func() error {
				tokens, err := local.Tokens(c.t.Context())
				var names []string
				for _, token := range tokens.Value {
					names = append(names, token.Name)
				}
				slices.Sort(names)
				if err == nil && !slices.Equal(names, []string{"admin", "live", "recently"}) {
					err = fmt.Errorf("got %q", names)
				}
				return err
			})
		}
	})
}
