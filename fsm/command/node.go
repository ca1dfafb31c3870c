package command

import (
	"loggia/gallery"
	"loggia/internal/digest"
)

func nodeDefs() []Def {
	return append([]Def{
		def[NodeJoin, *NodeJoin, gallery.Node](KindNodeJoin, "node.join"),
		report[NodeUpdate, *NodeUpdate, gallery.Node](KindNodeUpdate, "node.update"),
		def[NodeRemove, *NodeRemove, noValue](KindNodeRemove, "node.remove"),
	}, from(10, report[NodeReport, *NodeReport, noValue](KindNodeReport, "node.report"))...)
}

// NodeJoin adds a node, and its region if that is new. It consumes one use of a join token, whose region, Raft role and
// optional zone must match the node's. The first node of a cluster needs no token. A node id is never reused (C2). Its
// result is the *gallery.Node.
type NodeJoin struct {
	Node  gallery.Node    `cbor:"1,keyasint"`
	Token gallery.TokenID `cbor:"2,keyasint,omitempty"`
	Hash  digest.Digest   `cbor:"3,keyasint,omitzero"` // SHA-256 of the token's secret
}

// NodeUpdate changes a node's addresses, Raft role or binary version. Its region, zone and join time cannot change. Its
// result is the *gallery.Node.
type NodeUpdate struct {
	Node gallery.Node `cbor:"1,keyasint"`
}

// NodeRemove removes a node and ends its leases on replicas. Other nodes may reopen its uploads.
type NodeRemove struct {
	ID gallery.NodeID `cbor:"1,keyasint"`
}

func (*NodeJoin) Kind() Kind   { return KindNodeJoin }
func (*NodeUpdate) Kind() Kind { return KindNodeUpdate }
func (*NodeRemove) Kind() Kind { return KindNodeRemove }

func (c *NodeJoin) Check() error {
	if c.Token != "" {
		return first(c.Node.Validate(), checkID("token", c.Token))
	}
	return c.Node.Validate()
}

func (c *NodeUpdate) Check() error { return c.Node.Validate() }

func (c *NodeRemove) Check() error { return checkID("id", c.ID) }
