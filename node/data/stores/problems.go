package stores

import (
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/printable"
	nodehealth "loggia/node/health"
)

// Problems implements health.Source. It lists the stores that this node has failed to open, unless the cluster state
// already shows them as down. The cluster state misses 2 cases: it has no record of a store that has never been opened,
// and it shows a store as healthy if another node serves it.
func (m *Manager) Problems() (out []v1.Problem) {
	v := m.o.State.View()
	node := "a node in " + string(m.o.Region)
	if self := v.Node(m.o.Self); self != nil {
		node = "node " + printable.Node(self.Address, self.Region)
	}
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
