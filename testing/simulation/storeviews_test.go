package simulation

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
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
	"loggia/node/health"
	"loggia/testing/harness/faults"
	"loggia/transfer/buffer"
	"loggia/transfer/publish"
)

// storeProblemCodes maps the label of a store to the problem that status and doctor must list.
var storeProblemCodes = map[string]string{
	"full": health.StoreFull.Code, "read-only": health.StoreReadOnly.Code,
	"forbidden": health.StoreDown.Code, "unavailable": health.StoreDown.Code,
}

// compareStoreViews fails unless the list of stores, the regions, the problems, the replicas and the last copies agree
// about each store. It makes 2 requests, so the caller must repeat it while the state changes. A status lacks the replicas of
// snapshots and soft-deleted versions, so sharers names the versions that may share a disk with those.
func compareStoreViews(ctx context.Context, cl *client.Client, sharers ...string) error {
	list, err := cl.Stores(ctx, "")
	if err != nil {
		return err
	}
	status, err := cl.QueryStatus(ctx, v1.StatusQuery{})
	if err != nil {
		return err
	}
	var wrong []error
	for _, s := range list.Value {
		if err := errors.Join(compareStoreState(status, s), compareReplicas(status, s, sharers)); err != nil {
			wrong = append(wrong, fmt.Errorf("store %s/%s is %s, but %w", s.Region, s.Name, s.Label(), err))
		}
	}
	return errors.Join(wrong...)
}

func compareStoreState(status v1.Status, s v1.StoreStatus) error {
	if len(s.Nodes) == 0 && s.State != "unavailable" {
		return errors.New("no node serves it")
	}
	for _, region := range status.Regions {
		for _, shown := range region.Stores {
			if shown.ID == s.ID && shown.Label() != s.Label() {
				return fmt.Errorf("its region shows it as %s", shown.Label())
			}
		}
	}
	listed := ""
	for _, p := range status.Problems {
		if p.Store == s.Region+"/"+s.Name && slices.Contains([]string{health.StoreFull.Code, health.StoreReadOnly.Code, health.StoreDown.Code}, p.Code) {
			listed = p.Code
		}
	}
	if listed != storeProblemCodes[s.Label()] {
		return fmt.Errorf("its problem is %q", listed)
	}
	return nil
}

func compareReplicas(status v1.Status, s v1.StoreStatus, sharers []string) error {
	readable := s.State == "ok" || s.State == "full"
	unguarded, elsewhere := map[string]string{}, map[string]bool{} // by disk, which versions can share
	for _, version := range status.Versions {
		name := version.Gallery + "/" + version.Image + "/" + version.Name
		guarded := slices.ContainsFunc(s.LastCopies, func(last string) bool {
			return strings.Contains(strings.Replace(last, "/@", "/", 1), name) // a status omits the mark of an application
		})
		for _, region := range version.Regions {
			for _, r := range region.Replicas {
				servable := r.State == "Completed" || r.State == "Retiring"
				outage := r.Unavailable && (r.Reason == "StoreUnavailable" || r.Reason == "StoreForbidden")
				switch {
				case region.Region != s.Region || r.Store != s.Name:
					elsewhere[r.Disk] = elsewhere[r.Disk] || servable
				case servable && !readable, outage && readable:
					return fmt.Errorf("its replica of %s is %s %s", name, r.State, r.Reason)
				case (servable || outage) && !guarded && !slices.Contains(sharers, name):
					unguarded[r.Disk] = name
				}
			}
		}
	}
	for disk, name := range unguarded {
		if !elsewhere[disk] {
			return fmt.Errorf("%s has no other readable replica, and is not among the last copies %v", name, s.LastCopies)
		}
	}
	return nil
}

// A copy of a version shares its disk, so the copy's replicas serve the original too.
func TestCopyInAnotherRegionIsNoLastCopy(t *testing.T) {
	version := func(name, region string) v1.VersionStatus {
		replicas := []v1.Replica{{Disk: "d", Store: "main", State: "Completed"}}
		return v1.VersionStatus{Gallery: "g", Image: "i", Name: name, Regions: []v1.RegionStatus{{Region: region, Replicas: replicas}}}
	}
	store := v1.StoreStatus{Region: "a", Store: v1.Store{Name: "main", State: "ok"}}
	original, duplicate := version("1.0.0", "a"), version("2.0.0", "b")
	if compareReplicas(v1.Status{Versions: []v1.VersionStatus{original}}, store, nil) == nil {
		t.Error("an unguarded last copy is accepted")
	}
	if err := compareReplicas(v1.Status{Versions: []v1.VersionStatus{original, duplicate}}, store, nil); err != nil {
		t.Error(err)
	}
}

// Each fault of a store shows as one state in all views, and the guard of a removal follows that state. Region b has 2
// nodes, of which one stays idle.
func TestStoreViewsAndGuardsAgree(t *testing.T) {
	for name, fault := range map[string]struct {
		rule         faults.Rule
		label, cause string
	}{
		"denied packs":   {faults.Rule{Op: faults.Get, Contains: "/p/", Err: blobstore.ErrForbidden}, "forbidden", "denied"},
		"failing packs":  {faults.Rule{Op: faults.Get, Contains: "/p/", Err: blobstore.ErrUnavailable}, "unavailable", "failing"},
		"only 503":       {faults.Rule{Err: blobstore.ErrThrottled}, "unavailable", "failing"},
		"denied writes":  {faults.Rule{Op: faults.Put, Err: blobstore.ErrForbidden}, "read-only", "denied"},
		"hanging writes": {faults.Rule{Op: faults.Put, Delay: 3 * time.Minute, Err: blobstore.ErrUnavailable}, "read-only", "silent"},
		"no space":       {faults.Rule{Op: faults.Put, Err: blobstore.ErrFull}, "full", "noSpace"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := found(t, 1, "c1", "a1", "b1", "b2")
				c.prepare()
				ctx, cl, inB := t.Context(), c.client("a"), c.clientOf("b", c.nodes[2])
				defer cl.Close()
				defer inB.Close()
				awaitStore := func(label, cause string) {
					t.Helper()
					c.await(3*time.Minute, "the views", func() error {
						s, err := cl.Store(ctx, "b", "main")
						if err != nil || s.Label() != label || s.Cause != cause {
							return errors.Join(err, fmt.Errorf("b/main is %s (%s): %s", s.Label(), s.Cause, s.Reason))
						}
						return errors.Join(compareStoreViews(ctx, cl), compareStoreViews(ctx, inB))
					})
				}
				e := c.publishTo(cl, 1, "a", "b")
				c.regions["b"].store.Add(fault.rule)
				c.require(c.same(ctx, inB, e))
				if fault.rule.Op == faults.Put {
					c.require((&person{c: c, region: "a", r: rand.New(rand.NewPCG(1, 2)), book: &book{}, serial: 2, targets: []string{"a", "b"}}).publish(ctx, cl))
				}
				awaitStore(fault.label, fault.cause)

				s, err := cl.Store(ctx, "a", "main")
				if guarded := slices.Contains(s.LastCopies, "g/i/"+e.name); err != nil || guarded == (fault.rule.Op == faults.Put) {
					t.Errorf("the last copies in a/main are %v: %v", s.LastCopies, err)
				}
				if _, err := cl.RemoveStore(ctx, "a", "main", v1.StoreRemoval{Lost: true}); !errors.Is(err, gallery.ErrInUse) {
					t.Fatalf("the removal of the store with the last copies: %v", err)
				}
				if s, err := cl.Store(ctx, "b", "main"); err != nil || s.Damaged > 0 {
					t.Errorf("the fault of the store counts as %d damaged replicas: %v", s.Damaged, err)
				}

				c.regions["b"].store.Heal()
				awaitStore("ok", "")
			})
		})
	}
}

// A store that cannot deliver its packs is ok until reads of them have failed for some time. The other store then has
// the last readable copy, although no view shows that.
func TestReadableStoreIsNotRemovedAsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := found(t, 1, "c1", "a1", "b1")
		c.prepare()
		ctx, cl, inB := t.Context(), c.client("c"), c.client("b")
		defer cl.Close()
		defer inB.Close()
		e := c.publishTo(inB, 1, "b", "a")
		remove := func() error {
			_, err := cl.RemoveStore(ctx, "a", "main", v1.StoreRemoval{Lost: true})
			return err
		}

		c.regions["b"].store.Add(faults.Rule{Op: faults.Get, Contains: "/p/", Err: blobstore.ErrForbidden})
		if err := remove(); !errors.Is(err, gallery.ErrInUse) || !strings.Contains(err.Error(), "store drain a/main") {
			t.Fatalf("before any read of b/main: %v", err)
		}
		c.require(c.same(ctx, inB, e))
		if err := remove(); !errors.Is(err, gallery.ErrInUse) {
			t.Fatalf("just after a failed read of b/main: %v", err)
		}

		c.regions["b"].store.Heal()
		c.stop(c.nodes[1])
		c.await(3*time.Minute, "the removal of a store without nodes", remove)
	})
}

// A publish that meets a store without write permission ends with that cause. It continues in another store if there is one.
func TestPublishToAReadOnlyStore(t *testing.T) {
	withSmallSite(t, 64<<20, []string{"a1", "b1"}, func(c *deltaCluster) {
		c.publish(c.smallDisk(), "b")
		cl := c.client("b")
		defer cl.Close()
		e := &entry{disk: c.smallDisk()}
		request := v1.UploadRequest{ID: uuid.NewString(), Size: e.disk.Size()}
		upload := func() error {
			ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
			defer cancel()
			same := func(context.Context, bool) (v1.UploadRequest, error) { return request, nil }
			_, _, err := cl.PublishDisk(ctx, same, e.disk, publish.Options{Pool: buffer.New(32 << 20), Workers: 1, TempDir: c.dir}, nil)
			return err
		}
		c.regions["b"].store.Add(faults.Rule{Op: faults.Put, Err: blobstore.ErrForbidden})
		if err := upload(); !errors.Is(err, gallery.ErrNotAllowed) || !strings.Contains(err.Error(), "denied") {
			c.t.Fatalf("got %v, want the denial", err)
		}
		c.addStoreToB(0)
		c.check(upload())
	})
}
