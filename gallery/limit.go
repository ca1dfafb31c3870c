package gallery

import (
	"time"
)

// LimitKey selects the inter-region traffic that a bandwidth limit applies to. It must have exactly one of these set:
// both From and To, From alone, To alone, FromNode, or ToNode.
type LimitKey struct {
	From     RegionName `cbor:"1,keyasint,omitempty"`
	To       RegionName `cbor:"2,keyasint,omitempty"`
	FromNode NodeID     `cbor:"3,keyasint,omitempty"`
	ToNode   NodeID     `cbor:"4,keyasint,omitempty"`
}

// String returns west->east, west->*, *->east, or the same with "node " and an id.
func (k LimitKey) String() string {
	side := func(r RegionName, n NodeID) string {
		switch {
		case n != "":
			return "node " + string(n)
		case r != "":
			return string(r)
		}
		return "*"
	}
	return side(k.From, k.FromNode) + "->" + side(k.To, k.ToNode)
}

// Validate checks that the key has one of the allowed forms and that its names are canonical.
func (k LimitKey) Validate() error {
	for _, x := range []struct {
		field  string
		region RegionName
		node   NodeID
	}{{"from", k.From, ""}, {"to", k.To, ""}, {"fromNode", "", k.FromNode}, {"toNode", "", k.ToNode}} {
		if n, err := ParseRegionName(string(x.region)); x.region != "" && (err != nil || n != x.region) {
			return invalid(x.field, "%q: must be the name of a region", x.region)
		}
		if x.node != "" && !ValidID(string(x.node)) {
			return invalid(x.field, "%q: must be the id of a node", x.node)
		}
	}
	regions := k.From != "" || k.To != ""
	nodes := k.FromNode != "" || k.ToNode != ""
	switch {
	case !regions && !nodes:
		return invalid("from", "specify the region or node to limit")
	case regions && nodes, k.FromNode != "" && k.ToNode != "":
		return invalid("fromNode", "a limit applies either to regions or to one direction of one node")
	case k.From != "" && k.From == k.To:
		return invalid("to", "must differ from the source region")
	}
	return nil
}

// Limit is a bandwidth limit on inter-region traffic.
type Limit struct {
	Key     LimitKey  `cbor:"1,keyasint"`
	Rate    Rate      `cbor:"2,keyasint"`
	Updated time.Time `cbor:"3,keyasint,omitzero"`
	By      string    `cbor:"4,keyasint,omitempty"`
}

// Validate checks the fields that a user sets.
func (l *Limit) Validate() error {
	if err := l.Key.Validate(); err != nil {
		return err
	}
	return l.Rate.Validate()
}

// MaxLimits is the maximum number of bandwidth limits in a cluster.
const MaxLimits = 1000

// Priority determines the order in which replications run.
type Priority string

// The priorities.
const (
	PriorityLow    Priority = "low"
	PriorityNormal Priority = "normal"
	PriorityHigh   Priority = "high"
)

// Rank returns a number that is higher for more urgent priorities. An empty priority counts as normal.
func (p Priority) Rank() int {
	switch p {
	case PriorityLow:
		return 0
	case PriorityHigh:
		return 2
	}
	return 1
}

// Pause records when and by whom a replication was paused.
type Pause struct {
	Since time.Time `cbor:"1,keyasint"`
	By    string    `cbor:"2,keyasint,omitempty"`
}
