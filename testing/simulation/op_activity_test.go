//go:build full

package simulation

import (
	"context"
	"os"
	"slices"
	"strings"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// eventLimit is how long an event may take to reach the log. Repeated requests are logged once a minute.
const eventLimit = 3 * time.Minute

// download is a read of a disk whose event has not been seen yet.
type download struct {
	content
	what, caller string
	began        time.Time
	earliest     time.Time // the lowest time that its event may have
	copies       bool
}

// expectEvent notes a download that the owner's activity log must show.
func (s *sim) expectEvent(r reader, c content, began time.Time) {
	d := download{content: c, what: r.what, caller: r.by.id, began: began, earliest: began.Add(-time.Second), copies: r.copies}
	if r.anonymous {
		d.caller = ""
	}
	s.unlogged = append(s.unlogged, d)
}

// checkEvents looks for the events of earlier downloads. A node that stops may lose the events in its queue.
func (s *sim) checkEvents() {
	s.unlogged = slices.DeleteFunc(s.unlogged, func(d download) bool { return d.began.UnixNano() <= s.lastStop.Load() })
	if s.disturbed() {
		return
	}
	if len(s.unlogged) > 0 && time.Since(s.unlogged[0].began) > eventLimit/2 && slices.ContainsFunc(s.nodes, s.resumedClusterTime) {
		for i, d := range s.unlogged {
			s.unlogged[i].earliest = d.began.Add(-longestDowntime)
		}
	}
	owners := slices.Clone(s.tenants)
	for _, d := range s.unlogged {
		if !slices.Contains(owners, d.owner) { // an operation can have a tenant of its own
			owners = append(owners, d.owner)
		}
	}
	for _, t := range owners {
		i := slices.IndexFunc(s.unlogged, func(d download) bool { return d.owner == t })
		if i < 0 || time.Since(s.unlogged[i].began) < 2*time.Second {
			continue
		}
		oldest := s.unlogged[i]
		var page v1.ActivityPage
		s.eventually(logged, t.user, s.nodes[0], "query the activity log", func(ctx context.Context, c *session) (err error) {
			page, err = c.Activity(ctx, v1.ActivityQuery{Scope: t.scope(), Category: gallery.CategoryDataAccess,
				Status: gallery.EventSucceeded, Since: oldest.earliest, Limit: 1000})
			return err
		})
		s.unlogged = slices.DeleteFunc(s.unlogged, func(d download) bool { return slices.ContainsFunc(page.Value, d.matches) })
	}
	if len(s.unlogged) > 0 && time.Since(s.unlogged[0].began) > eventLimit {
		s.violate(logged, "%s, %v ago, is not in the log of %s", s.unlogged[0].what, time.Since(s.unlogged[0].began),
			s.unlogged[0].owner.name)
	}
}

// longestDowntime bounds how long a fault stops all nodes.
const longestDowntime = time.Minute

// resumedClusterTime reports whether a node has begun to lead without the other voters' times. Cluster time, which events
// carry, is then behind by the downtime until it has caught up.
func (s *sim) resumedClusterTime(m *machine) bool {
	log, err := os.ReadFile(m.log.Name())
	s.require(err)
	return strings.Contains(string(log), "cluster time continues from the last Raft entry")
}

func (d download) matches(e gallery.Event) bool {
	return strings.EqualFold(e.Resource, d.id) && e.Caller == d.caller &&
		d.copies == strings.Contains(e.Note, "used as a source") && !e.Time.Before(d.earliest)
}

// awaitEvents returns when every download has its event.
func (s *sim) awaitEvents() {
	for s.checkEvents(); len(s.unlogged) > 0; s.checkEvents() {
		<-time.After(5 * time.Second)
	}
}
