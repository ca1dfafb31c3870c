//go:build full

package simulation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

func init() { register(operation{"apply a retention policy", 1, with((*sim).retain)}) }

// retain keeps a policy of one version in effect for a pass of the leader. It must spare locked versions, the
// newest, those that a channel needs, and those restored since the last publish. A policy of one version keeps no
// fallback for latest.
func (s *sim) retain(g galleryState) {
	s.awaitCalm()
	policy := v1.RetentionPolicy{MaxVersions: 1}
	var releases []release
	for _, c := range all(s, func(c channel) bool { return g.holds("os")(c.like) }) {
		if s.oneIn(2) {
			policy.KeepReleasedSeconds = &map[string]int64{"stable": int64(gallery.MaxRetentionAge / time.Second)}
			releases = c.stack(s, pick(s, s.regionNames()))
		}
	}
	if !s.setRetention(g, policy) {
		return
	}
	<-time.After(retentionPass)
	s.endRetention(g)
	for _, r := range releases {
		if v, _ := s.model[r.id].(version); v.deletions != r.deletions {
			s.violate(protected, "retention deleted the past release %s", r.version)
		}
	}
}

// retentionPass is a little more than the interval at which the leader applies policies.
const retentionPass = 70 * time.Second

// endRetention removes the policy, checks what it has deleted, and returns the number of those versions.
func (s *sim) endRetention(g galleryState) (deleted int) {
	s.setRetention(g, v1.RetentionPolicy{})
	left := s.listVersions(g, "os", s.nodeIn())
	versions := all(s, g.holds("os"), version.live)
	for _, v := range versions {
		if slices.Contains(left, v.name) {
			continue
		}
		newest := !v.isRevoked() && !slices.ContainsFunc(versions, func(o version) bool {
			return !o.isRevoked() && cmp.Or(len(o.name)-len(v.name), strings.Compare(o.name, v.name)) > 0
		})
		undone := !v.restored.IsZero() && !slices.ContainsFunc(versions, func(o version) bool { return !o.named.Before(v.restored) })
		if onChannel, _ := s.channelNeeds(v, 2); newest || undone || onChannel || len(s.deleteLocks(v.id)) > 0 {
			s.violate(protected, "retention deleted %s", v)
		}
		s.note("    retention deleted %s", v)
		s.markDeleted(v)
		deleted++
	}
	return deleted
}

// setRetention sets the policy of the image definition, or removes it if it is empty.
func (s *sim) setRetention(g galleryState, p v1.RetentionPolicy) bool {
	return s.write(request{by: g.owner.user, what: fmt.Sprintf("set the retention of %s to %+v", g, p),
		refused: s.writeLocks(g.id()), do: func(ctx context.Context, c *session) error {
			if p == (v1.RetentionPolicy{}) {
				return c.RemoveRetention(ctx, g.name, "os")
			}
			_, err := c.PutRetention(ctx, g.name, "os", p)
			return err
		}})
}
