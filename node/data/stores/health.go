package stores

import (
	"context"
	"fmt"
	"slices"
	"time"

	"loggia/blobstore"
	"loggia/blobstore/compose"
	"loggia/blobstore/monitor"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/internal/feature"
	"loggia/internal/printable"
)

// reportInterval is how often a store's free space is reported if nothing else changes.
const reportInterval = 5 * time.Minute

// monitoredStore is a store in service, with what this node has seen of it.
type monitoredStore struct {
	*compose.Store
	bare    blobstore.Store
	monitor *monitor.Monitor
	self    gallery.NodeID
	path    string // REGION/NAME
}

// access returns this node's verdict on the store.
func (s monitoredStore) access() gallery.StoreAccess {
	out := gallery.StoreAccess{Node: s.self}
	verdict := s.monitor.Verdict()
	if f := verdict.Reads; f != nil {
		out.Reads = accessFault(f, failure.Detailed(f.Err))
	}
	if f := verdict.Writes; f != nil {
		out.Writes = accessFault(f, f.WriteError().Error())
	} else if space := s.Space.State(); space.AtFloor {
		out.Writes.Cause = gallery.CauseNoSpace
		out.Writes.Reason = "writes would use its reserve of " + printable.Size(space.Floor)
	}
	return out
}

func accessFault(f *monitor.Fault, reason string) gallery.AccessFault {
	return gallery.AccessFault{Cause: gallery.StoreCause(f.Cause), Reason: gallery.ErrorText(reason), Object: f.Object, Size: f.Size}
}

// report returns the command that records this node's verdict and the store's space. Below feature.StoreVerdicts, it
// overwrites the store's state instead.
func (s monitoredStore) report(v *state.View, id gallery.StoreID) *command.StoreSetState {
	own := s.access()
	condition, fault := own.State()
	out := &command.StoreSetState{ID: id, State: condition, Reason: fault.Reason, Capacity: s.capacity()}
	if row := v.Store(id); row != nil && !own.CanRead() {
		out.Capacity = row.Capacity // another node may know better
	}
	if v.Cluster().Version >= feature.StoreVerdicts {
		out.Access = &own
	}
	return out
}

// reportHealth keeps this node's verdict and the store's space current in the cluster state, until ctx ends.
func (m *Manager) reportHealth(ctx context.Context, s *store) {
	tick := time.NewTicker(identityInterval)
	defer tick.Stop()
	last, reportedAt := s.store.report(m.o.State.View(), s.id), time.Now()
	var repeated []gallery.StoreAccess
	for {
		select {
		case <-tick.C:
		case <-s.changed:
		case <-ctx.Done():
			return
		}
		v := m.o.State.View()
		row := v.Store(s.id)
		if row == nil {
			continue
		}
		due := time.Since(reportedAt) >= reportInterval
		if due || !slices.Equal(row.Access, repeated) {
			repeated = row.Access
			s.store.repeatFaults(row)
		}
		report := s.store.report(v, s.id)
		if !needsReport(row, report, last, due || spaceChanged(last.Capacity, report.Capacity)) {
			last.State = report.State
		} else if _, err := m.o.Reports.Report(ctx, report); err != nil {
			m.o.Log.Warn("failed to report the store's state", "id", s.id, "state", report.State, "error", err)
		} else {
			last, reportedAt = report, time.Now()
		}
	}
}

// needsReport reports whether a store's row lacks something that this node knows.
func needsReport(row *gallery.Store, report, last *command.StoreSetState, spaceDue bool) bool {
	if own := report.Access; own != nil {
		judged, _ := row.Judge() // differs after an upgrade
		return spaceDue || *own != row.AccessOf(own.Node) || judged != row.State
	}
	// Cluster version 19 has one state for all nodes. A node reports its failure once, and any node that works overrules it.
	if report.State == row.State {
		return spaceDue
	}
	works := report.State == gallery.StoreOK
	return report.State != last.State || len(row.Nodes) < 2 || works && (spaceDue || !row.Readable())
}

// repeatFaults probes the requests that fail on other nodes. An idle node would otherwise vouch for a store that no node
// can use.
func (s monitoredStore) repeatFaults(row *gallery.Store) {
	for _, other := range row.Access {
		if other.Node == s.self || !slices.Contains(row.Nodes, other.Node) {
			continue
		}
		if !other.CanRead() {
			s.monitor.SuspectReads(monitor.Request{Object: other.Reads.Object})
		}
		if cause := other.Writes.Cause; cause != "" && cause != gallery.CauseNoSpace {
			s.monitor.SuspectWrites(monitor.Request{Size: other.Writes.Size})
		}
	}
}

func (c *RepositoryCache) monitored(id gallery.StoreID) (monitoredStore, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, ok := c.stores[id].(monitoredStore)
	return s, ok
}

// Access returns this node's verdict on a store, which the cluster state may not show yet. It has no fault if the store
// is not in service.
func (c *RepositoryCache) Access(id gallery.StoreID) gallery.StoreAccess {
	if s, monitored := c.monitored(id); monitored {
		return s.access()
	}
	return gallery.StoreAccess{}
}

// Suspect reports whether a read of a store has just failed or stalled, so that readers should prefer another store.
func (c *RepositoryCache) Suspect(id gallery.StoreID) bool {
	c.mu.Lock()
	m := monitor.Of(c.stores[id])
	c.mu.Unlock()
	return m != nil && m.Verdict().Suspect
}

// Unwritable reports whether this node's writes to a store fail.
func (c *RepositoryCache) Unwritable(id gallery.StoreID) bool { return c.Access(id).Writes.Cause != "" }

// Down fails if this node cannot read a store. The error names the store, and clients may see it.
func (c *RepositoryCache) Down(id gallery.StoreID) error {
	s, monitored := c.monitored(id)
	if !monitored {
		return nil
	}
	own := s.access()
	if own.CanRead() {
		return nil
	}
	condition, _ := own.State()
	return &gallery.Error{Kind: gallery.ErrUnavailable, Message: fmt.Sprintf("store %s is %s", s.path, condition)}
}
