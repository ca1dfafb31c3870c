package command

import (
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/feature"
)

const (
	KindNodeJoin         Kind = 40
	KindNodeUpdate       Kind = 41
	KindNodeRemove       Kind = 42
	KindNodeReport       Kind = 230
	KindNodeReportHealth Kind = 441
)

var nodeDefs = []Def{
	declare[NodeJoin, gallery.Node]("node.join", feature.Initial, byUser),
	declare[NodeUpdate, gallery.Node]("node.update", feature.Initial, byUser|byAnyNode),
	declare[NodeRemove, noValue]("node.remove", feature.Initial, byUser),
	declare[NodeReport, noValue]("node.report", feature.NodeReports, byAnyNode),
	declare[NodeReportHealth, noValue]("node.reportHealth", feature.NodeHealth, byAnyNode),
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
	// EndTokens also deletes the operator tokens that record the node. It fails with ErrConflict if no other would remain.
	EndTokens bool `cbor:"2,keyasint,omitempty" since:"20"`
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

func (c *NodeJoin) Action(Resolver) Action { return clusterTarget("members", c.Node.ID).action("join") }

func (c *NodeUpdate) Action(Resolver) Action { return clusterTarget("members", c.Node.ID).write() }

func (c *NodeRemove) Action(Resolver) Action { return clusterTarget("members", c.ID).delete() }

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

// NodeReportHealth replaces the health of a node. Errors: ErrNotFound.
type NodeReportHealth struct {
	ID     gallery.NodeID     `cbor:"1,keyasint"`
	Health gallery.NodeHealth `cbor:"2,keyasint,omitzero"`
}

func (*NodeReportHealth) Kind() Kind { return KindNodeReportHealth }

func (c *NodeReportHealth) Check() error {
	if b := c.Health.Backups; max(len(b.Destination), len(b.Error)) > gallery.MaxLastError {
		return invalid("health.backups", "at most %d bytes of text", gallery.MaxLastError)
	}
	return checkID("id", c.ID)
}
