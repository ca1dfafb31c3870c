//go:build full

package simulation

import (
	"context"
	"path"
	"slices"
	"strings"

	"loggia/agent/localimage"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/transfer/serve/servetest"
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
	if v, ok := some(s, func(v version) bool { return v.live() && named(v.content) }); ok && s.oneIn(2) {
		s.cure(v)
	}
}

// cure supplies the content of a lost version again, through any of its regions. All of them must then serve it.
func (s *sim) cure(v version) {
	source := publish.Source{LUN: v.lun(), Path: v.name, Disk: localimage.Disk{Disk: rawDisk{servetest.Disk(v.data)}}}
	s.write(request{by: v.owner.user, what: "publish the lost " + v.String() + " again", region: pick(s, v.regions),
		do: func(ctx context.Context, c *session) error {
			stored, err := c.Version(ctx, v.gallery, v.image, v.name, "")
			if err != nil {
				return err
			}
			p := publish.Publisher{Client: c.Client, Track: func(string, string) publish.Tracker { return noTracker{} }}
			_, err = p.Cure(ctx, stored, publish.Request{Sources: []publish.Source{source}})
			return err
		}})
	v.lost = false
	s.model[v.id] = v
	v.check(s)
}

// rawDisk presents a disk in memory as a local image.
type rawDisk struct{ servetest.Disk }

func (rawDisk) Format() diskformat.Format { return diskformat.Raw }
func (rawDisk) Close() error              { return nil }
