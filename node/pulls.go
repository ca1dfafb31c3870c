package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/stores"
)

// briefHoldTimeout is how long the health check waits for a hold that may end by itself. Load balancers wait 2 seconds.
const briefHoldTimeout = time.Second

// pullCheck is the health check for load balancers. Unlike Node.Ready, it needs no leader and only one store.
type pullCheck struct {
	n     *Node
	repos *stores.RepositoryCache
}

// ServesPulls returns why the node refuses or fails all pulls, or else nil.
// It ignores held downloads: the hold covers all nodes, which hosts and operators must still reach.
func (c pullCheck) ServesPulls(ctx context.Context) error {
	v := c.n.machine.View()
	if err := c.n.checkMember(v); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, briefHoldTimeout)
	defer cancel()
	if err := c.n.history.Admit(ctx); err != nil {
		return err
	}
	if !c.n.reads.CaughtUp() {
		return errCatchingUp
	}
	if v.Node(c.n.id.Node).IsWitness() {
		return errors.New("this node is a witness, which stores no images")
	}
	// Nodes whose caches fill together must hear of each other first, or all would leave the load balancer.
	if c.n.indexFaultKnown.Load() && c.repos.SubstituteForAll() != "" {
		return errors.New("this node's index cache is full or still loading, and another node of the region serves its stores")
	}
	return c.checkStores(v)
}

// checkStores passes while one store works, or while other nodes can supply the data in its place.
func (c pullCheck) checkStores(v *state.View) error {
	own := v.Stores(c.n.id.Region)
	open := func(s *gallery.Store) bool { return c.repos.Has(s.ID) }
	if slices.ContainsFunc(own, func(s *gallery.Store) bool { return open(s) && c.repos.Down(s.ID) == nil }) {
		return nil
	}
	// Pulls fall back to other nodes only for a store that has failed here, or that no node serves.
	if !slices.ContainsFunc(own, open) && (len(own) == 0 || slices.ContainsFunc(own, (*gallery.Store).Readable)) {
		return errors.New("this node has none of its region's stores in service")
	}
	for _, s := range v.Stores("") {
		supplies := func(other *gallery.Node) bool {
			untracked := len(s.Nodes) == 0 // older cluster versions do not record which nodes serve a store
			return other.ID != c.n.id.Node && (untracked || slices.Contains(s.Nodes, other.ID)) && c.n.roster.Reaches(other.ID)
		}
		if s.Readable() && slices.ContainsFunc(v.Nodes(s.Region), supplies) {
			return nil
		}
	}
	return errors.New("this node can read none of its stores, and reaches no node with another")
}
