package stores

import (
	"errors"
	"fmt"

	v1 "loggia/api/v1"
	"loggia/blobstore/compose"
	"loggia/blobstore/reserve"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/failure"
	"loggia/internal/printable"
	nodehealth "loggia/node/health"
)

// monitoredStore is a store in service, with what this node has seen of it.
type monitoredStore struct {
	*compose.Store
	path   string // REGION/NAME
	reads  *readGuard
	writes *writeGuard
}

func (c *RepositoryCache) monitored(id gallery.StoreID) (monitoredStore, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, ok := c.stores[id].(monitoredStore)
	return s, ok
}

// Unwritable reports whether this node's test writes to a store fail.
func (c *RepositoryCache) Unwritable(id gallery.StoreID) bool {
	s, monitored := c.monitored(id)
	return monitored && s.writes.failed() != nil
}

// Down fails if this node's own requests show that a store cannot be read. The error names the store, and clients may see
// it. The cluster state is not consulted, because it may be stale or describe another node's link.
func (c *RepositoryCache) Down(id gallery.StoreID) error {
	s, monitored := c.monitored(id)
	if !monitored {
		return nil
	}
	if status := s.Space.State().Status; status == reserve.Unavailable || status == reserve.Forbidden {
		return &gallery.Error{Kind: gallery.ErrUnavailable, Message: fmt.Sprintf("store %s is %s", s.path, status)}
	}
	if err := s.reads.failed(); err != nil && !errors.Is(err, errSlowReads) {
		return &gallery.Error{Kind: gallery.ErrUnavailable, Message: fmt.Sprintf("store %s fails to deliver image data", s.path)}
	}
	return nil
}

// Problems implements health.Source. It lists what the cluster state does not show: the stores that this node cannot
// open, and those whose reads fail or are slow.
func (m *Manager) Problems() (out []v1.Problem) {
	v := m.o.State.View()
	node := "a node in " + string(m.o.Region)
	if self := v.Node(m.o.Self); self != nil {
		node = "node " + printable.Node(self.Address, self.Region)
	}
	out = m.unopened(v, node)
	for _, row := range v.Stores(m.o.Region) {
		guard, served := m.readGuards.Load(row.ID)
		if !served || !row.Readable() {
			continue
		}
		p := v1.Problem{
			Subject: row.Path(),
			Store:   row.Path(),
			Advice:  "Check the disks and the log of the server at " + row.Location + ", and the network to it.",
		}
		loaded, overruled := m.overruled.Load(row.ID)
		own, _ := loaded.(ownFailure)
		switch err := guard.(*readGuard).failed(); {
		case overruled && !isDown(own.state):
			p.Detail = gallery.ErrorText(fmt.Sprintf("%s cannot write to the store, although another node can: %s", node, own.reason))
			p.Advice = "Check that node's mount of " + row.Location + ", or its credentials."
			out = append(out, nodehealth.WritesFail.New(p))
		case overruled:
			p.Detail = gallery.ErrorText(fmt.Sprintf("%s cannot read the store, although another node can: %s", node, own.reason))
			p.Advice = "Check that node's mount of " + row.Location + ", or its network link and credentials."
			out = append(out, nodehealth.ReadsFail.New(p))
		case errors.Is(err, errSlowReads):
			p.Detail = fmt.Sprintf("the store is slow: %s reads image data at %v", node, err)
			out = append(out, nodehealth.ReadsSlow.New(p))
		case err != nil:
			p.Detail = gallery.ErrorText(fmt.Sprintf("%s cannot read image data: %s", node, failure.Detailed(err)))
			out = append(out, nodehealth.ReadsFail.New(p))
		}
	}
	return out
}

// unopened returns a problem for each store that this node has failed to open, unless the cluster state already shows
// the store as down. The cluster state misses 2 cases: it has no record of a store that has never been opened, and it
// shows a store as healthy if another node serves it.
func (m *Manager) unopened(v *state.View, node string) (out []v1.Problem) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, c := range m.o.Stores {
		id, attempted := m.served[c.Name]
		failed := attempted && id == "" && m.faults[c.Name] != ""
		if row := v.StoreNamed(m.o.Region, c.Name); !failed || row != nil && !row.Readable() {
			continue
		}
		path := string(m.o.Region) + "/" + c.Name
		out = append(out, nodehealth.StoreUnopened.New(v1.Problem{
			Subject: path,
			Store:   path,
			Region:  string(m.o.Region),
			Detail:  gallery.ErrorText(node + " cannot open it: " + m.faults[c.Name]),
			Advice:  "Check that the node can reach " + location(c) + ", and the store's settings in the node's configuration.",
		}, string(m.o.Self)))
	}
	return out
}
