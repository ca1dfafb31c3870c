package agent

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/internal/atomicfile"
)

const maxRetiredCAs = 64

// connection is what the agent has learned about the cluster. It is stored apart from the journal, so that an operator
// can delete it.
type connection struct {
	v1.Connection
	// File is the addresses of the agent's file. When they change, the learned addresses and region no longer apply.
	File []string `json:"file"`
	// RegionFixed means that Region is that of the file's first address. Until that responds, it is the cluster's choice.
	RegionFixed bool     `json:"settled,omitempty"`
	Retired     []string `json:"retired,omitempty"` // fingerprints of the CAs that the cluster has dropped
	// NodesFirst makes the agent prefer the nodes of its region to the addresses in its file. It is set once the file's
	// first address has turned out to be a node, or has led to a node outside the region that was chosen for the host.
	// Until then the agent treats that address as a load balancer, and does not bypass it while it works.
	NodesFirst bool `json:"nodesFirst,omitempty"`
}

func (c connection) lists(address string) bool {
	return slices.ContainsFunc(c.Addresses, func(node v1.NodeAddress) bool { return node.URL == address })
}

func (a *agent) connectionPath() string { return filepath.Join(a.State, "connection.json") }

// loadConnection gives the client what earlier runs have learned. The agent can do without it.
func (a *agent) loadConnection() {
	var c connection
	text, err := os.ReadFile(a.connectionPath())
	if err == nil {
		err = json.Unmarshal(text, &c)
	}
	if file := a.Client.Addresses(); !slices.Equal(c.File, file) {
		c.File = file
		c.Addresses = nil
		c.Region = ""
		c.RegionFixed = false
		c.NodesFirst = false
	}
	if err == nil {
		err = a.use(c)
	}
	if err == nil {
		a.stored = c
	} else if !errors.Is(err, fs.ErrNotExist) {
		a.Log.Warn("cannot use the stored addresses and CAs; using those of the file", "file", a.connectionPath(), "error", err)
	}
}

func (a *agent) use(c connection) error {
	cluster := c.Connection
	cluster.Region = cmp.Or(a.Region, c.Region)
	for _, address := range c.File {
		if !c.NodesFirst && !c.lists(address) {
			cluster.Addresses = append(slices.Clip(cluster.Addresses), v1.NodeAddress{URL: address, Region: cluster.Region})
		}
	}
	if err := a.Client.Learn(cluster, c.Retired); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.learned = c
	a.sequence++
	return nil
}

// learn uses and stores what a node has sent. first tells whether that node is at the file's first address.
func (s *syncer) learn(told v1.Connection, first bool) error {
	old := s.learned // only this goroutine writes it
	c := connection{Connection: told, File: s.Client.Addresses(), RegionFixed: old.RegionFixed, Retired: slices.Clone(old.Retired)}
	c.NodeRegion = ""
	c.ServedFrom = ""
	switch {
	case s.Region != "":
		c.Region = ""
		c.RegionFixed = false
	case first && !c.RegionFixed:
		c.Region = told.NodeRegion
		c.RegionFixed = true
	}

	chosen := s.Region != "" || told.ServedFrom != ""
	misled := first && chosen && cmp.Or(told.ServedFrom, told.NodeRegion) != cmp.Or(s.Region, c.Region)
	c.NodesFirst = !c.Own && (old.NodesFirst || misled || c.lists(c.File[0]))

	dropped := s.Client.UnlistedCAs(told)
	for _, ca := range old.CAs {
		if !slices.Contains(told.CAs, ca) {
			dropped = append(dropped, client.Fingerprint(ca))
		}
	}
	for _, fingerprint := range dropped {
		if !slices.Contains(c.Retired, fingerprint) {
			c.Retired = append(c.Retired[max(0, len(c.Retired)+1-maxRetiredCAs):], fingerprint)
		}
	}

	if !reflect.DeepEqual(c, old) {
		if err := s.use(c); err != nil {
			return err
		}
		s.Log.Info("learned how to reach the cluster", "addresses", len(c.Addresses), "cas", len(c.CAs), "region", s.region())
	}

	if reflect.DeepEqual(c, s.stored) {
		return nil
	}
	text, err := json.MarshalIndent(c, "", " ")
	if err == nil {
		err = atomicfile.Write(s.connectionPath(), text, 0o600)
	}
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.stored = c
		s.sequence++
	}
	return err
}

// region returns the region in which names are resolved, or "" for the cluster's choice.
func (a *agent) region() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return cmp.Or(a.Region, a.learned.Region)
}

// known returns only what would outlast a restart. The caller holds the lock.
func (a *agent) known() *v1.KnownConnection {
	known := &v1.KnownConnection{
		Addresses:  a.Client.Addresses(),
		Configured: a.Client.ConfiguredTrust(a.stored.Connection, a.stored.Retired),
	}
	for _, node := range a.stored.Addresses {
		if !slices.Contains(known.Addresses, node.URL) {
			known.Addresses = append(known.Addresses, node.URL)
		}
	}
	for _, ca := range a.stored.CAs {
		known.CAs = append(known.CAs, client.Fingerprint(ca))
	}
	return known
}
