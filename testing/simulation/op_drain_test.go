//go:build full

package simulation

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/node/recovery"
)

func init() {
	register(
		operation{"drain a region", 1, (*sim).drainRegion},
		operation{"restore a backup from before a drain", 1, (*sim).restoreBeforeDrain},
	)
}

// sweepTime covers a garbage collection with its grace period.
const sweepTime = 7 * time.Minute

// prepareDrain chooses two regions and publishes a version in each. ok is false if no drain could end.
func (s *sim) prepareDrain() (from, to string, ok bool) {
	lost := false
	s.reviseContent(func(c content) content { lost = lost || c.lost; return c })
	if len(s.regions) == 1 || lost { // a drain waits for lost data
		return "", "", false
	}
	regions := s.regionNames()
	from = pick(s, regions)
	to = pick(s, slices.DeleteFunc(regions, func(r string) bool { return r == from }))
	g, _ := some[galleryState](s)
	for _, home := range []string{to, from} { // the drained region has a newer version than the destination
		v := s.newVersion(g, "os", home, s.newData())
		v.regions = v.regions[:1]
		s.publishVersion(v)
	}
	s.audit()
	return from, to, true
}

func (s *sim) awaitDrain(from, to string) {
	s.eventually(documented, s.operator, s.nodeIn(), "drain "+from+" to "+to, func(ctx context.Context, c *session) error {
		left, err := c.DrainRegion(ctx, from, to)
		if err == nil && left.Pending+left.Waiting > 0 {
			err = fmt.Errorf("%+v", left)
		}
		return err
	})
	s.note("    drained %s to %s", from, to)
}

// restoreBeforeDrain loses all nodes during or after a drain and the garbage collection that follows it. The restored
// state has the versions where they were before, and the operator lets garbage collection delete all that it can.
func (s *sim) restoreBeforeDrain() {
	from, to, ok := s.prepareDrain()
	if !ok {
		return
	}
	backup, saved := s.takeBackup(), maps.Clone(s.model)
	s.awaitDrain(from, to)
	s.collectGarbage()
	<-time.After(pick(s, []time.Duration{0, time.Minute, sweepTime, sweepTime}))
	s.loseAllNodes(backup, saved, recovery.RestoreOptions{})
	s.acceptRestore()
	s.must(s.operator, "accept unexplained garbage", func(ctx context.Context, c *session) error {
		if _, err := c.Collect(ctx, v1.CollectRequest{Region: to, Accept: true}); !is(err, gallery.ErrNotFound) {
			return err
		}
		return nil
	})
	<-time.After(sweepTime)
	s.audit()
}

// drainRegion moves everything out of a region, which stays in the cluster. The destination must keep its latest.
func (s *sim) drainRegion() {
	from, to, ok := s.prepareDrain()
	if !ok {
		return
	}
	before := s.latestIn(to)
	s.awaitDrain(from, to)
	s.reviseContent(func(c content) content {
		c.regions = slices.DeleteFunc(slices.Clone(c.regions), func(r string) bool { return r == from })
		if len(c.regions) == 0 {
			c.regions = []string{to}
		}
		return c
	})
	after := s.latestIn(to)
	for image, was := range before {
		if after[image] != was {
			s.violate(released, "the drain moved latest of %s in %s from %s to %q", image, to, was, after[image])
		}
	}
	s.audit()
}

// latestIn returns the latest version of each definition that has one in a region.
func (s *sim) latestIn(region string) map[string]string {
	latest := map[string]string{}
	for _, g := range all[galleryState](s) {
		for _, image := range definitions {
			var v v1.Version
			s.eventually(documented, g.owner.user, s.nodeIn(region), "resolve latest", func(ctx context.Context, c *session) (err error) {
				if v, err = c.Version(ctx, g.name, image, "latest", region); is(err, gallery.ErrNotFound, gallery.ErrRevoked) {
					return nil
				}
				return err
			})
			if v.Name != "" {
				latest[g.String()+"/"+image] = v.Name
			}
		}
	}
	return latest
}
