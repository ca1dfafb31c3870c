package service

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/api/authn"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// directoryTokenNames are the names that a bootstrap, a recovery and by default loggia operator issue-token give a token.
var directoryTokenNames = []string{"admin", "admin-recovery", "admin-local"}

// NodeTokens lists the valid operator tokens that were written to, or issued from, the data directory of a node or of any
// node that a region has had.
func (s *Identity) NodeTokens(ctx context.Context, node, region string) (out []v1.NodeToken, _ error) {
	if !isOperator(ctx) {
		return nil, errorf(gallery.ErrForbidden, "only an operator token can list operator tokens")
	}
	v := s.o.State.View()
	nodes, err := selectNodes(v, node, region)
	if err != nil {
		return nil, err
	}
	ending := tokensThatEnd(v, nodes...)
	for _, t := range ending {
		described := v1.NodeToken{ID: string(t.ID), Name: t.Name, Node: string(t.Node), Ends: true}
		if err := s.checkUnused(ctx, v, t); err != nil {
			described.Obstacle = err.Error()
		}
		if !t.Expired(time.Now()) || described.Obstacle != "" {
			out = append(out, described)
		}
	}
	for _, t := range v.AccessTokens() {
		if t.Owner != "" || t.Expired(time.Now()) || slices.Contains(ending, t) {
			continue
		}
		holders, presumed, err := s.holdersOf(ctx, v, t)
		if err != nil {
			return nil, err
		}
		for _, id := range holders {
			selected := slices.ContainsFunc(nodes, func(n *gallery.Node) bool { return n.ID == id })
			// The region of a removed node is known only if the token records it.
			former := region != "" && v.Node(id) == nil && (t.Region == "" || t.Region == gallery.NormalizeRegion(region))
			if selected || former {
				presumed = presumed || former && t.Region == ""
				out = append(out, v1.NodeToken{ID: string(t.ID), Name: t.Name, Node: string(id), Presumed: presumed})
				break
			}
		}
	}
	return out, nil
}

// tokensThatEnd returns the operator tokens that end with the removal of nodes.
func tokensThatEnd(v *state.View, nodes ...*gallery.Node) []*gallery.AccessToken {
	if v.Cluster().Version < feature.NodeTokenRemoval {
		return nil
	}
	return v.TokensOfNodes(nodes...)
}

// admitTokenRemoval reports whether the removal of nodes must end operator tokens. It fails if one of them is in use.
func (s *core) admitTokenRemoval(ctx context.Context, v *state.View, nodes ...*gallery.Node) (bool, error) {
	for _, t := range tokensThatEnd(v, nodes...) {
		if err := s.checkUnused(ctx, v, t); err != nil {
			return false, err
		}
	}
	return v.Cluster().Version >= feature.NodeTokenRemoval, nil
}

// checkUnused fails with gallery.ErrConflict if the caller or a mirror depends on the operator token of a node.
func (s *core) checkUnused(ctx context.Context, v *state.View, t *gallery.AccessToken) error {
	if caller, _ := authn.From(ctx); caller.Token == t.ID {
		return errorf(gallery.ErrConflict, "the removal would end operator token %q, which you are using; "+
			"create another with loggia token create NAME, and repeat the command with that one", t.Name)
	}
	dependents := s.dependentsOf(ctx, v, t.ID)
	var mirrors []string
	for _, m := range dependents.Mirrors {
		mirrors = append(mirrors, fmt.Sprintf("%s/%s in subscription %s", m.Gallery, m.Image, m.Subscription))
	}
	if dependents.HiddenMirrors > 0 {
		mirrors = append(mirrors, fmt.Sprintf("%d that you may not read", dependents.HiddenMirrors))
	}
	if len(mirrors) == 0 {
		return nil
	}
	return errorf(gallery.ErrConflict, "the removal would end operator token %q, and stop its mirrors: %s; "+
		"repeat their loggia mirror create with another token, or stop them with loggia token delete %s",
		t.Name, strings.Join(mirrors, ", "), t.ID)
}

// selectNodes returns one node, or those of a region.
func selectNodes(v *state.View, node, region string) ([]*gallery.Node, error) {
	if (node == "") == (region == "") {
		return nil, errorf(gallery.ErrInvalid, "give either node or region")
	}
	if region != "" {
		name := gallery.NormalizeRegion(region)
		if v.Region(name) == nil {
			return nil, notFound("list the tokens of region", region)
		}
		return v.Nodes(name), nil
	}
	id, err := findNode(v, node)
	if err == nil && v.Node(id) == nil {
		err = notFound("list the tokens of node", node)
	}
	return []*gallery.Node{v.Node(id)}, err
}

// holdersOf returns the nodes whose data directory has had a token. An empty id stands for an unknown node that was removed.
// For a token that does not record its node, it consults the activity log, and then presumes from the name and age.
func (s *Identity) holdersOf(ctx context.Context, v *state.View, t *gallery.AccessToken) (_ []gallery.NodeID, presumed bool, _ error) {
	if t.Node != "" {
		return []gallery.NodeID{t.Node}, false, nil
	}
	creation, err := s.creationOf(ctx, v, t)
	if err != nil {
		return nil, false, err
	}
	if issuer, issued := strings.CutPrefix(creation.Caller, "node "); issued && gallery.ValidID(issuer) {
		return []gallery.NodeID{gallery.NodeID(issuer)}, false, nil
	}
	if requested := creation.CallerName != ""; requested || !slices.Contains(directoryTokenNames, t.Name) {
		return nil, false, nil
	}
	var holders []gallery.NodeID
	for _, n := range v.Nodes("") {
		if !n.Joined.After(t.Created) {
			holders = append(holders, n.ID)
		}
	}
	if len(holders) == 0 {
		holders = []gallery.NodeID{""}
	}
	return holders, true, nil
}

// creationOf returns the event that records the creation of a token, or a zero event if the log does not have it.
func (s *Identity) creationOf(ctx context.Context, v *state.View, t *gallery.AccessToken) (gallery.Event, error) {
	if !s.logsActivity() {
		return gallery.Event{}, nil
	}
	page, err := s.o.Activity.Query(ctx, v1.ActivityQuery{
		Scope:       (&command.AccessTokenPut{Token: *t}).Action(v).ID,
		Since:       t.Created.Add(-time.Second),
		Until:       t.Created.Add(time.Second),
		Limit:       1,
		OldestFirst: true,
	}, []string{gallery.RootScope})
	if err != nil || len(page.Value) == 0 {
		return gallery.Event{}, err
	}
	return page.Value[0], nil
}
