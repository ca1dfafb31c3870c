package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/textinput"
)

// Consensus is what the service needs from Raft and gossip.
type Consensus interface {
	Leader() (gallery.NodeID, bool)
	Servers() ([]Server, error)
	// TransferLeadership succeeds once to leads, or any node but from if to is empty.
	TransferLeadership(ctx context.Context, from, to gallery.NodeID) error
	// Shown returns what the list of members shows: alive, dead or unknown.
	Shown(gallery.NodeID) string
	// Reaches reports whether a node is likely to respond to this one.
	Reaches(gallery.NodeID) bool
	// UnconfirmedRegions returns the regions that do not confirm in time that they have this node's state.
	UnconfirmedRegions(ctx context.Context) []gallery.RegionName
	// JoinToken returns the text of a join token, which includes the hash of the cluster's CA.
	JoinToken(id gallery.TokenID, secret [32]byte) (string, error)
}

// Server is a member of the Raft configuration.
type Server struct {
	ID      gallery.NodeID
	Address string
	Voter   bool
}

func (s *Cluster) Regions(context.Context) ([]v1.Region, error) {
	v := s.o.State.View()
	var out []v1.Region
	for _, r := range v.Regions() {
		out = append(out, s.region(v, r))
	}
	return out, nil
}

func (s *Cluster) Region(_ context.Context, name string) (v1.Region, error) {
	r, err := gallery.ParseRegionName(name)
	if err != nil {
		return v1.Region{}, err
	}
	v := s.o.State.View()
	row := v.Region(r)
	if row == nil {
		return v1.Region{}, notFound("get region", name)
	}
	return s.region(v, row), nil
}

func (s *Cluster) region(v *state.View, r *gallery.Region) v1.Region {
	out := v1.Region{
		Name:       string(r.Name),
		Restricted: r.Restricted,
		Witness:    v.WitnessRegion(r.Name),
		Nodes:      len(v.Nodes(r.Name)),
		Stores:     []v1.Store{},
		Limits:     limitsOf(v, r.Name),
		Distances:  distancesOf(v, r.Name),
		Collection: regionCollection(v, r.Name),
		Check:      regionCheck(v, r.Name),
	}
	if p := r.Paused; p != nil {
		out.Paused = &v1.Pause{Since: p.Since, By: p.By, WholeRegion: true}
	}
	for _, row := range v.Stores(r.Name) {
		out.Stores = append(out.Stores, s.storeSummary(row))
	}
	return out
}

func (s *Cluster) Members(context.Context) ([]v1.Member, error) {
	leader, _ := s.o.Cluster.Leader()
	out := []v1.Member{}
	for _, n := range s.o.State.View().Nodes("") {
		out = append(out, v1.Member{
			ID:      string(n.ID),
			Region:  string(n.Region),
			Zone:    n.Zone,
			Address: n.Address,
			Seat:    string(n.Seat),
			Leader:  n.ID == leader,
			Alive:   s.o.Cluster.Shown(n.ID),
			Version: n.Version,
			Joined:  n.Joined,
		})
	}
	slices.SortFunc(out, func(a, b v1.Member) int { return cmp.Or(cmp.Compare(a.Region, b.Region), cmp.Compare(a.ID, b.ID)) })
	return out, nil
}

// RemoveMember implements manage.Services.Cluster. A leader task then removes the node from the Raft configuration. The
// last voter cannot be removed, because no write would be possible afterwards.
func (s *Cluster) RemoveMember(ctx context.Context, name string) error {
	if s.repeated(ctx, command.KindNodeRemove) {
		return nil
	}
	id, err := findNode(s.o.State.View(), name)
	if err != nil {
		return err
	}
	if node := s.o.State.View().Node(id); node != nil {
		if err := s.o.Keys.CheckRemoval(ctx, node); err != nil {
			return err
		}
	}
	return s.ForceRemoveMember(ctx, name)
}

// ForceRemoveMember is RemoveMember without the check for encryption keys.
func (s *Cluster) ForceRemoveMember(ctx context.Context, name string) error {
	if s.repeated(ctx, command.KindNodeRemove) {
		return nil
	}
	id, err := findNode(s.o.State.View(), name)
	if err != nil {
		return err
	}
	servers, err := s.o.Cluster.Servers()
	if err != nil {
		return err
	}
	v := s.o.State.View()
	if !slices.ContainsFunc(servers, func(srv Server) bool { return srv.Voter && srv.ID != id && v.Node(srv.ID) != nil }) {
		return &gallery.Error{
			Kind:     gallery.ErrNotAllowed,
			Op:       "remove member",
			Resource: name,
			Message:  "this is the only voter; first promote another node (loggia operator raft promote) or join more nodes",
		}
	}
	removal := &command.NodeRemove{ID: id}
	if node := v.Node(id); node != nil {
		if removal.EndTokens, err = s.admitTokenRemoval(ctx, v, node); err != nil {
			return err
		}
	}
	_, err = s.propose(ctx, removal)
	return err
}

func (s *Cluster) RaftPeers(context.Context) ([]v1.RaftPeer, error) {
	servers, err := s.o.Cluster.Servers()
	if err != nil {
		return nil, err
	}
	leader, _ := s.o.Cluster.Leader()
	v := s.o.State.View()
	out := []v1.RaftPeer{}
	for _, srv := range servers {
		p := v1.RaftPeer{ID: string(srv.ID), Address: srv.Address, Voter: srv.Voter, Leader: srv.ID == leader}
		if n := v.Node(srv.ID); n != nil {
			p.Region = string(n.Region)
			p.Address = n.Address
		}
		out = append(out, p)
	}
	return out, nil
}

// TransferLeadership moves the leadership away from the node with the ID from. target names a voter, or is empty.
func (s *Cluster) TransferLeadership(ctx context.Context, from, target string) error {
	const op = "transfer leadership"
	v := s.o.State.View()
	to, err := findNode(v, target)
	if err != nil {
		return err
	}
	servers, err := s.o.Cluster.Servers()
	switch {
	case err != nil:
		return err
	case !slices.ContainsFunc(servers, func(srv Server) bool { return string(srv.ID) == from }):
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "from", Message: fmt.Sprintf("%.80q must be the ID of a Raft peer", from)}
	case to == "":
	case v.Node(to) == nil:
		return notFound(op, target)
	case !slices.ContainsFunc(servers, func(srv Server) bool { return srv.ID == to && srv.Voter }):
		return &gallery.Error{
			Kind:     gallery.ErrNotAllowed,
			Op:       op,
			Resource: target,
			Message:  "only a voter can lead; choose one from loggia operator raft list-peers",
		}
	}
	return s.o.Cluster.TransferLeadership(ctx, gallery.NodeID(from), to)
}

// Promote implements manage.Services.Cluster. It commits the desired Raft role, which a leader task then applies.
func (s *Cluster) Promote(ctx context.Context, name string) error {
	id, err := findNode(s.o.State.View(), name)
	if err != nil {
		return err
	}
	row := s.o.State.View().Node(id)
	if row == nil {
		return notFound("promote", name)
	}
	n := *row
	if !n.Seat.Votes() {
		n.Seat = gallery.SeatVoter
	}
	_, err = s.propose(ctx, &command.NodeUpdate{Node: n})
	return err
}

func lifetime(text string, otherwise time.Duration) (time.Duration, error) {
	if text == "" {
		return otherwise, nil
	}
	d, err := textinput.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, &gallery.Error{
			Kind:    gallery.ErrInvalid,
			Field:   "ttl",
			Message: fmt.Sprintf("%q: must be a positive duration such as 24h", text),
		}
	}
	return d, nil
}

// maxCallerSkew is how far the leader's clock may be from that of the operator who confirms it.
const maxCallerSkew = 5 * time.Minute

// HoldExpiry stops retention and all other deletions by age.
func (s *Cluster) HoldExpiry(ctx context.Context, in v1.HoldExpiryRequest) error {
	if in.Reason == "" {
		return errorf(gallery.ErrInvalid, "reason: must say why expiry is held")
	}
	_, err := s.propose(ctx, &command.ExpiryHold{Reason: gallery.HoldOperator, Detail: in.Reason})
	return err
}

// ResumeExpiry releases the hold and sets cluster time to this node's clock. It runs on the leader.
func (s *Cluster) ResumeExpiry(ctx context.Context, in v1.ResumeExpiryRequest) error {
	now := time.Now().UTC()
	if in.Now.IsZero() {
		return errorf(gallery.ErrInvalid, "now: must be the caller's current time")
	}
	if now.Sub(in.Now).Abs() > maxCallerSkew {
		return errorf(gallery.ErrNotAllowed, "the leader's clock says %s and yours says %s; fix the one that is wrong, then try again",
			now.Format(time.RFC3339), in.Now.UTC().Format(time.RFC3339))
	}
	_, err := s.propose(ctx, &command.ExpiryResume{Time: now})
	return err
}

// ResumeDownloads releases the hold that a recovery can set.
func (s *Cluster) ResumeDownloads(ctx context.Context) error {
	if s.o.State.View().CheckDownloads() == nil {
		return nil
	}
	_, err := s.propose(ctx, &command.DownloadHold{})
	return err
}
