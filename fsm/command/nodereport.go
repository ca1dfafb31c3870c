package command

import "loggia/gallery"

// NodeReport updates a node's addresses and versions. Unlike NodeUpdate, it does not change the Raft role, so it cannot
// undo a concurrent promotion. Errors: ErrNotFound, ErrInvalid.
type NodeReport struct {
	ID                gallery.NodeID `cbor:"1,keyasint"`
	Address           string         `cbor:"2,keyasint"`
	GossipAddress     string         `cbor:"3,keyasint,omitempty"`
	Version           string         `cbor:"4,keyasint,omitempty"`
	MaxClusterVersion uint32         `cbor:"5,keyasint"`
}

func (*NodeReport) Kind() Kind { return KindNodeReport }

// Check implements Command. The other fields are validated with the row.
func (c *NodeReport) Check() error { return checkID("id", c.ID) }
