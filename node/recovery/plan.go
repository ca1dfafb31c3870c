package recovery

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/cluster/consensus"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Plan is what a recovery does.
type Plan struct {
	Index      uint64    `json:"index"` // of the last entry that the node has
	Term       uint64    `json:"term"`
	Written    time.Time `json:"written"`    // time of the last command
	Generation uint64    `json:"generation"` // of the cluster after the recovery
	Members    []Member  `json:"members"`

	// HoldDownloads is set if the node may lack an acknowledged write, such as a revocation. The operator can change it.
	HoldDownloads bool           `json:"holdDownloads,omitempty"`
	NewSecrets    *SecretsReport `json:"newSecrets,omitempty"` // nil if the cluster keeps its secrets
	// RaisesVersionFrom is the cluster version, if the recovery raises it to command.FloorVersion.
	RaisesVersionFrom uint32 `json:"raisesVersionFrom,omitempty"`

	LostEntries uint64      `json:"lostEntries,omitempty"` // after Index; the first of them is damaged or missing
	LostWrites  []LostWrite `json:"lostWrites,omitempty"`  // the requests among them that can still be read
}

// commands returns those that hold downloads and change the members. self is the recovered node.
func (p Plan) commands(self gallery.Node) (steps []command.Command) {
	if p.HoldDownloads {
		steps = append(steps, &command.DownloadHold{Held: true})
	}
	if self.Seat == gallery.SeatStandby {
		self.Seat = gallery.SeatVoter
		steps = append(steps, &command.NodeUpdate{Node: self})
	}
	for _, m := range p.Members {
		if m.Fate == Removed {
			steps = append(steps, &command.NodeRemove{ID: m.ID})
		}
	}
	return steps
}

// LostWrite is a request that follows a damaged entry. The log does not say whether it succeeded.
type LostWrite struct {
	Index     uint64    `json:"index"`
	Time      time.Time `json:"time"`
	Caller    string    `json:"caller"`
	Operation string    `json:"operation"`
	Resource  string    `json:"resource"`
}

// Member is a node and what the recovery does with it.
type Member struct {
	ID      gallery.NodeID     `json:"id"`
	Region  gallery.RegionName `json:"region"`
	Address string             `json:"address"`
	Voter   bool               `json:"voter"` // before the recovery
	Fate    Fate               `json:"fate"`
}

// Fate is what a recovery does with a node.
type Fate string

// The fates.
const (
	Leads   Fate = "leads"   // the node that is recovered
	Follows Fate = "follows" // it receives the recovered node's state and gets its vote back
	Removed Fate = "removed" // it is lost and cannot rejoin
)

// plan checks the lost nodes and regions that the operator has named against the node's state. It returns
// gallery.ErrInvalid if they do not fit it, and gallery.ErrNotAllowed if the remaining voters still form a quorum. A quorum
// is of no use if its history is outdated.
func plan(v *state.View, self gallery.NodeID, servers []consensus.Server, lost []string, outdated bool) (Plan, error) {
	me := v.Node(self)
	cluster := v.Cluster()
	if cluster == nil || me == nil {
		return Plan{}, &gallery.Error{
			Kind:     gallery.ErrNotAllowed,
			Resource: string(self),
			Message:  "this node is not a member of its cluster in the entries that it can read; recover another node, or restore a backup",
		}
	}

	votes := map[gallery.NodeID]bool{}
	for _, s := range servers {
		votes[gallery.NodeID(s.ID)] = s.Voter
	}

	p := Plan{Written: v.Meta().Time}
	known := map[string]bool{}
	left := 0
	for _, n := range v.Nodes("") {
		m := Member{ID: n.ID, Region: n.Region, Address: n.Address, Voter: votes[n.ID], Fate: Follows}
		known[string(n.ID)], known[string(n.Region)] = true, true
		switch gone := slices.Contains(lost, string(n.ID)) || slices.Contains(lost, string(n.Region)); {
		case gone && n.ID == self:
			return Plan{}, invalid("cannot mark region %s as lost because this node is in it: "+
				"pass the ids of the lost nodes to --lost", n.Region)
		case gone:
			m.Fate = Removed
		case n.ID == self:
			m.Fate = Leads
		}
		if m.Voter && m.Fate != Removed {
			left++
		}
		p.Members = append(p.Members, m)
	}

	for _, l := range lost {
		if !known[l] {
			return Plan{}, invalid("%q: not a known node id or region name", l)
		}
	}

	// A sole voter recovers from its own damaged or rolled-back log.
	all := voters(servers)
	sole := all == 1 && votes[self]
	if 2*left > all && !sole && !outdated {
		return p, &gallery.Error{
			Kind: gallery.ErrNotAllowed,
			Message: fmt.Sprintf(
				"%d of %d voters are not listed in --lost and still form a quorum: start them instead of recovering. Voters: %s",
				left, all, strings.Join(p.voters(), ", ")),
		}
	}
	return p, nil
}

// withoutLateVoters checks the voters that joined after the last readable log entry. The recovered state does not know
// them, and they could continue as a second cluster, so the operator must have listed each of them in lost. It returns
// lost without these voters.
func withoutLateVoters(v *state.View, servers []consensus.Server, lost []string) ([]string, error) {
	for _, s := range servers {
		if id := gallery.NodeID(s.ID); !s.Voter || v.Node(id) != nil || slices.Contains(v.Cluster().Removed, id) {
			continue
		}
		if !slices.Contains(lost, s.ID) {
			return nil, invalid("voter %s joined after this node's last readable entry: recover that node instead, "+
				"or pass its id to --lost if it will never run again", s.ID)
		}
		lost = slices.DeleteFunc(slices.Clone(lost), func(name string) bool { return name == s.ID })
	}
	return lost, nil
}

func invalid(format string, args ...any) error {
	return &gallery.Error{Kind: gallery.ErrInvalid, Field: "lost", Message: fmt.Sprintf(format, args...)}
}

func voters(all []consensus.Server) (n int) {
	for _, s := range all {
		if s.Voter {
			n++
		}
	}
	return n
}

// othersFormQuorum reports whether the other voters can commit an entry without this node.
func othersFormQuorum(self gallery.NodeID, servers []consensus.Server) bool {
	others := slices.DeleteFunc(slices.Clone(servers), func(s consensus.Server) bool { return s.ID == string(self) })
	return 2*voters(others) > voters(servers)
}

// voters lists the voters, for a message.
func (p Plan) voters() []string {
	var out []string
	for _, m := range p.Members {
		if m.Voter {
			out = append(out, fmt.Sprintf("%s (%s)", m.ID, m.Region))
		}
	}
	return out
}
