//go:build full

package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	v1 "loggia/api/v1"
)

func init() {
	register(
		operation{"check status", 2, func(s *sim) { s.awaitCalm(); s.checkStatus() }},
		operation{"compare the nodes", 2, func(s *sim) { s.awaitCalm(); s.checkNodesAgree() }},
	)
}

var errNoLeader = errors.New("the node has no leader")

// detectionLimit is how long status may take to notice that a version is unreadable.
const detectionLimit = 2 * time.Minute

const storeViewsAgree property = "all views and guards agree about each store and replica"

// sharersOfUnlistedDisks names the versions that have the data of a snapshot, a managed disk or a soft-deleted version.
func (s *sim) sharersOfUnlistedDisks() (names []string) {
	for _, v := range all(s, version.live) {
		deleted := all(s, version.softDeleted, func(other version) bool { return bytes.Equal(other.data, v.data) })
		disks := all(s, func(d disk) bool { return bytes.Equal(d.data, v.data) })
		if len(deleted)+len(disks) > 0 {
			names = append(names, v.gallery+"/"+v.image+"/"+v.name)
		}
	}
	return names
}

func (s *sim) checkStoreViews(m *machine) {
	sharers := s.sharersOfUnlistedDisks()
	compare := func(ctx context.Context, c *session) error { return compareStoreViews(ctx, c.Client, sharers...) }
	if err := s.within(detectionLimit, func() error { return s.try(s.operator, m, compare) }); err != nil {
		s.violate(storeViewsAgree, "at %s: %v", m.name, err)
	}
}

// checkStatus requires that each version that status calls healthy can be pulled in all its regions.
func (s *sim) checkStatus() {
	s.checkStoreViews(s.nodes[0])
	for _, v := range all(s, version.live, func(v version) bool { return !v.isRevoked() }) {
		observer, m := s.nodeIn(), s.nodeIn(v.regions...)
		err := s.within(detectionLimit, func() error {
			var status v1.VersionStatus
			err := s.try(v.owner.user, observer, func(ctx context.Context, c *session) (err error) {
				status, err = c.VersionStatus(ctx, v.gallery, v.image, v.name)
				return err
			})
			if err != nil || !status.Healthy() {
				return err
			}
			return s.attempt(s.pullOf(v, v.owner.user, v.gallery), v.content, m)
		})
		if err != nil {
			s.violate(truthful, "%s does not call %s unhealthy, but a pull at %s fails: %v", observer.name, v, m.name, err)
		}
	}
}

func (s *sim) checkRunning(m *machine) {
	select {
	case err := <-m.Fatal():
		s.violate(agreed, "%s stopped: %v", m.name, err)
	default:
	}
}

// checkNodesAgree requires that every node lists exactly the model's versions, and has the same activity log.
func (s *sim) checkNodesAgree() {
	for _, m := range s.nodes {
		s.checkRunning(m)
	}
	for _, g := range all[galleryState](s) {
		for _, image := range definitions {
			var want []string
			for _, v := range all(s, g.holds(image)) {
				want = append(want, listing(v.name, v.deleted))
			}
			slices.Sort(want)
			for i, m := range s.nodes {
				got := s.listVersions(g, image, m)
				missing := slices.ContainsFunc(want, func(name string) bool { return !slices.Contains(got, name) })
				if i == 0 && missing {
					s.violate(protected, "%s lists %v in %s/%s, want %v", m.name, got, g, image, want)
				} else if !slices.Equal(got, want) {
					s.violate(agreed, "%s lists %v in %s/%s, want %v", m.name, got, g, image, want)
				}
			}
		}
	}
	s.eventually(agreed, s.operator, s.nodes[0], "compare the activity logs", func(ctx context.Context, c *session) error {
		first, err := c.VerifyActivity(ctx)
		for _, m := range s.nodes[1:] {
			if other, e := s.session(s.operator, m).VerifyActivity(ctx); e != nil || other != first {
				return fmt.Errorf("got %+v, but %s has %+v: %w", first, m.name, other, errors.Join(err, e))
			}
		}
		return err
	})
}

func listing(name string, deleted bool) string {
	if deleted {
		return name + " (deleted)"
	}
	return name
}

// listVersions returns the sorted live and soft-deleted versions of a definition, as one node lists them.
func (s *sim) listVersions(g galleryState, image string, m *machine) (names []string) {
	s.eventually(agreed, g.owner.user, m, "list versions", func(ctx context.Context, c *session) error {
		live, err := c.Versions(ctx, g.name, image)
		deleted, e := c.DeletedVersions(ctx, g.name, image)
		names = nil
		for _, v := range live.Value {
			names = append(names, listing(v.Name, false))
		}
		for _, v := range deleted.Value {
			names = append(names, listing(v.Name, true))
		}
		return errors.Join(err, e)
	})
	slices.Sort(names)
	return names
}
