package member

import (
	"cmp"
	"time"

	"loggia/cluster/pki"
	"loggia/cluster/port"
	"loggia/gallery"
	"loggia/internal/steady"
)

// Visitor is a certificate from the CA that a restored cluster had before its secrets were replaced. With it, the nodes
// can still ask the original cluster whether it uses a store. It is never renewed, and names no member of either cluster.
type Visitor struct {
	Node gallery.NodeID `json:"node"`
	Cert []byte         `json:"cert"`
	Key  []byte         `json:"key"`
	CAs  []byte         `json:"cas"` // those with which the original's nodes may respond
	// RestoredAt is the generation of the restore, once a recovery has changed Identity.Generation.
	RestoredAt uint64 `json:"restoredAt,omitempty"`
}

// visitorFor returns the Visitor of a node whose secrets are about to be replaced, or nil if it has no former members.
func visitorFor(id Identity, c *gallery.Cluster) (*Visitor, error) {
	if id.Visitor != nil {
		kept := *id.Visitor
		kept.RestoredAt = id.RestoredAt()
		return &kept, nil
	}
	if len(id.Former) == 0 {
		return nil, nil
	}
	keyring := keyringOf(c)
	ca, err := keyring.authority(id.Secret)
	if err != nil {
		return nil, err
	}
	v := &Visitor{Node: gallery.NodeID(NewID()), CAs: keyring.bundle(id.Secret, time.Now()), RestoredAt: id.Generation}
	issuer := Credentials{id: Identity{Cluster: id.Cluster, Node: v.Node}, clock: steady.System{}}
	v.Cert, v.Key, err = issuer.issue(ca, nil)
	return v, err
}

// Credentials returns what port.Network.DialAs needs.
func (v *Visitor) Credentials(cluster gallery.ClusterID) (port.Credentials, error) {
	keys := nodeKeys{cert: v.Cert, key: v.Key, bundle: v.CAs}
	if err := keys.parse(cluster); err != nil {
		return port.Credentials{}, err
	}
	var err error
	keys.credentials.OtherCAs, err = pki.ParseBundle(v.CAs)
	return keys.credentials, err
}

// RestoredAt returns the generation with which the cluster was restored from a backup, or 0 if it has no former members.
func (id Identity) RestoredAt() uint64 {
	switch {
	case len(id.Former) == 0:
		return 0
	case id.Visitor != nil:
		return cmp.Or(id.Visitor.RestoredAt, id.Generation)
	}
	return id.Generation
}
