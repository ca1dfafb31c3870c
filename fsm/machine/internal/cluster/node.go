package cluster

import (
	"fmt"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/identity"
	"loggia/fsm/machine/internal/replicas"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func nodeJoin(e *apply.Entry, c *command.NodeJoin) (*gallery.Node, error) {
	row := c.Node
	if e.Node(row.ID) != nil {
		return nil, apply.Fail(gallery.ErrConflict, string(row.ID), "a node with this id has joined already")
	}
	if len(e.Nodes("")) > 0 || c.Token != "" {
		if err := useJoinToken(e.Tx, c); err != nil {
			return nil, err
		}
	}
	switch region := e.Region(row.Region); {
	case region == nil:
		state.Put(e.Tx, &gallery.Region{Name: row.Region, Created: e.Now()})
	case region.Leaving:
		staying := *region
		staying.Leaving = false
		state.Put(e.Tx, &staying)
	}
	row.Joined = e.Now()
	state.Put(e.Tx, &row)
	return &row, nil
}

// useJoinToken consumes one use of the token. A wrong secret and an unknown token get the same error.
func useJoinToken(tx *state.Tx, c *command.NodeJoin) error {
	t := tx.JoinToken(c.Token)
	if t == nil || t.Hash != c.Hash || t.Uses < 1 || !tx.Now().Before(t.Expires) {
		return apply.Fail(gallery.ErrUnauthenticated, string(c.Node.ID),
			"the join token is invalid, already used or expired; create one with loggia members join-token")
	}
	if apply.Knows(tx.View, feature.NodeJoinTerms) {
		if obstacle := tx.NodeJoinObstacle(t, tx.Now()); obstacle != "" {
			return apply.Fail(gallery.ErrUnauthenticated, string(c.Node.ID),
				"the join token is not valid: %s; create one with loggia members join-token", obstacle)
		}
	}
	n := c.Node
	if t.Region != n.Region || t.Seat != n.Seat || t.Zone != "" && t.Zone != n.Zone {
		return apply.Fail(gallery.ErrForbidden, string(n.ID), "the join token is for region %q, zone %q, seat %s", t.Region, t.Zone, t.Seat)
	}
	row := *t
	row.Uses--
	if row.Uses == 0 {
		state.Delete(tx, &row)
	} else {
		state.Put(tx, &row)
	}
	return nil
}

// dropUnpinnedJoinTokens deletes the join tokens that do not record their CA, since it may be one that is being retired.
func dropUnpinnedJoinTokens(tx *state.Tx) {
	for _, t := range tx.JoinTokens() {
		if t.CA.IsZero() {
			state.Delete(tx, t)
		}
	}
}

func nodeUpdate(e *apply.Entry, c *command.NodeUpdate) (*gallery.Node, error) {
	old := e.Node(c.Node.ID)
	if old == nil {
		return nil, apply.NotFound("node", c.Node.ID)
	}
	row := c.Node
	if row.Region != old.Region || row.Zone != old.Zone {
		return nil, apply.Fail(gallery.ErrImmutable, string(row.ID), "a node's region and zone cannot be changed")
	}
	row.Joined = old.Joined
	state.Put(e.Tx, &row)
	return &row, nil
}

func nodeReport(e *apply.Entry, c *command.NodeReport) (*apply.None, error) {
	old := e.Node(c.ID)
	if old == nil {
		return nil, apply.NotFound("node", c.ID)
	}
	row := *old
	row.Address = c.Address
	row.GossipAddress = c.GossipAddress
	row.Version = c.Version
	row.MaxClusterVersion = c.MaxClusterVersion
	if err := row.Validate(); err != nil {
		return nil, err
	}
	state.Put(e.Tx, &row)
	return nil, nil
}

func nodeRemove(e *apply.Entry, c *command.NodeRemove) (*apply.None, error) {
	row := e.Node(c.ID)
	if row == nil {
		return nil, apply.NotFound("node", c.ID)
	}
	if c.EndTokens {
		if err := endNodeTokens(e, row); err != nil {
			return nil, err
		}
	}
	for _, r := range e.ReplicasOfNode(c.ID) {
		replicas.EndReplicaClaim(e.Tx, r, "its node was removed")
	}
	replicas.DropLimits(e.Tx, func(k gallery.LimitKey) bool { return k.FromNode == c.ID || k.ToNode == c.ID })
	for _, r := range e.RepositoriesOfNode(c.ID) {
		replicas.EndRepositoryClaim(e.Tx, r)
	}
	if e.Knows(feature.StoreOperations) {
		replicas.SetServed(e.Tx, row.Region, &command.StoresServed{Node: c.ID})
	}
	deleteNode(e.Tx, row)
	return nil, nil
}

// endNodeTokens deletes the operator tokens of nodes, and counts them in the entry's event.
func endNodeTokens(e *apply.Entry, nodes ...*gallery.Node) error {
	tokens := e.TokensOfNodes(nodes...)
	if err := identity.DeleteAccessTokens(e.Tx, tokens...); err != nil {
		return err
	}
	if len(tokens) > 0 {
		e.AddNote(fmt.Sprintf("operator tokens ended: %d", len(tokens)))
	}
	return nil
}

// deleteNode deletes a node and records its id, so that it cannot join again.
func deleteNode(tx *state.Tx, n *gallery.Node) {
	state.Delete(tx, n)
	if apply.Knows(tx.View, feature.RemovedNodes) {
		c := *tx.Cluster()
		c.Removed = append(slices.Clone(c.Removed[max(0, len(c.Removed)+1-gallery.MaxRemoved):]), n.ID)
		state.Put(tx, &c)
	}
}

func nodeReportHealth(e *apply.Entry, c *command.NodeReportHealth) (*apply.None, error) {
	old := e.Node(c.ID)
	if old == nil {
		return nil, apply.NotFound("node", c.ID)
	}
	row := *old
	row.Health = c.Health
	state.Put(e.Tx, &row)
	return nil, nil
}
