//go:build full

package simulation

import (
	"context"
	"path"
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

func init() {
	register(
		operation{"collect garbage", 2, (*sim).collectGarbage},
		operation{"lose a store", 1, (*sim).replaceStore},
	)
}

// collectGarbage repacks every region's store. The data is deleted in the background, after the grace period.
func (s *sim) collectGarbage() {
	for _, region := range s.regionNames() {
		s.must(s.operator, "collect garbage in "+region, func(ctx context.Context, c *session) error {
			_, err := c.Collect(ctx, v1.CollectRequest{Region: region, Purge: true})
			if is(err, gallery.ErrNotFound) { // the region has no repository yet
				return nil
			}
			return err
		})
	}
}

// replaceStore follows the runbook for a lost store. Only what the cluster names may be unreadable afterwards.
func (s *sim) replaceStore() {
	s.awaitCalm()
	m := s.nodeIn()
	s.note("FAULT: region %s loses its store", m.region)
	s.lost = nil
	loseStore(s.cluster, m, 0)
	removeLostStore(s.cluster, m, 0)
	s.note("    reported as lost: %v", s.lost)
	named := func(c content) bool {
		return slices.ContainsFunc(s.lost, func(name string) bool { return strings.Fields(name)[0] == path.Base(c.id) })
	}
	s.reviseContent(func(c content) content { c.lost = c.lost || named(c); return c })
	s.awaitNodes()
}
