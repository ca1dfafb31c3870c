package cataloger

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"loggia/api/resource"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/controller/schedule"
	"loggia/node/data/catalog"
	"loggia/node/raftclient"
)

const (
	// maxFindings limits both the findings that a node returns for one store and the combined list of changes that
	// LaterChanges returns.
	maxFindings = 5000
	// maxFindingBytes limits the same lists by their size as JSON, because settings can be large.
	maxFindingBytes = 8 << 20
	// askTimeout is how long one node may take to read a store's catalog. It remembers the entries that it has read.
	askTimeout = 20 * time.Second
)

// Peers reaches the controllers of other nodes. *peer.Client implements it.
type Peers interface {
	StoreEvidence(context.Context, gallery.NodeID, gallery.StoreID) (resource.Evidence, error)
	AdoptKey(context.Context, gallery.NodeID, gallery.StoreID, gallery.Domain) error
}

// LaterChanges lists the changes that were made after the state from which the cluster was recovered, as far as the
// stores' catalogs record them. It queries one node of each store that the operator has not dismissed.
func (c *Controller) LaterChanges(ctx context.Context) (v1.LaterChanges, error) {
	out := v1.LaterChanges{Value: []v1.LaterChange{}, Stores: []string{}}
	v := c.o.State.View()
	if cluster := v.Cluster(); cluster == nil || cluster.Recovered.IsZero() {
		return out, nil
	}

	var reports, dismissed []storeReport
	for _, s := range v.Stores("") {
		if !slices.Contains(v.Cluster().Dismissed, s.ID) {
			reports = append(reports, storeReport{store: s})
		} else {
			dismissed = append(dismissed, storeReport{store: s, dismissed: true})
		}
	}
	var calls sync.WaitGroup
	for i := range reports {
		r := &reports[i]
		calls.Go(func() {
			r.err = c.askNodesOf(ctx, r.store, func(ctx context.Context, node gallery.NodeID) (err error) {
				if node == c.o.Self {
					r.Evidence, err = c.StoreEvidence(ctx, r.store.ID)
				} else {
					r.Evidence, err = c.o.Peers.StoreEvidence(ctx, node, r.store.ID)
				}
				return err
			})
		})
	}
	calls.Wait()

	for _, r := range reports {
		if r.err != nil {
			out.Unread = append(out.Unread, v1.UnreadStore{
				ID:     string(r.store.ID),
				Store:  r.store.Path(),
				Reason: gallery.ErrorText(r.err.Error()),
				Served: slices.ContainsFunc(r.store.Nodes, c.isRunning),
			})
			continue
		}
		out.Stores = append(out.Stores, string(r.store.ID))
		out.More += r.More
	}
	all := merge(append(reports, dismissed...))
	out.Value = append(out.Value, fitting(all)...)
	out.More += len(all) - len(out.Value)
	return out, ctx.Err()
}

// fitting returns the start of a list that fits into one response.
func fitting[T any](list []T) []T {
	size := 0
	for i, item := range list {
		size += len(encode(item))
		if i == maxFindings || i > 0 && size > maxFindingBytes {
			return list[:i]
		}
	}
	return list
}

func (c *Controller) isRunning(node gallery.NodeID) bool {
	return node == c.o.Self || c.o.Nodes.Alive(node)
}

// askNodesOf calls the live nodes that serve a store in turn, until one call succeeds.
func (c *Controller) askNodesOf(ctx context.Context, s *gallery.Store, ask func(context.Context, gallery.NodeID) error) error {
	var err error = &gallery.Error{Kind: gallery.ErrUnavailable, Message: "no running node serves it"}
	for _, node := range schedule.ReachedFirst(c.o.Nodes, s.Nodes) {
		if !c.isRunning(node) {
			continue
		}
		bounded, cancel := context.WithTimeout(ctx, askTimeout)
		err = ask(bounded, node)
		cancel()
		if err == nil {
			break
		}
	}
	return err
}

// StoreEvidence compares the catalog of one of this node's stores with the cluster state, and returns the findings. The
// comparison reflects every write that the cluster has acknowledged.
func (c *Controller) StoreEvidence(ctx context.Context, id gallery.StoreID) (out resource.Evidence, _ error) {
	found, err := c.examineNow(ctx, id)
	if err != nil || found.recovery == nil {
		return out, err
	}
	out.Generation = found.recovery.Last.Generation
	out.Index = found.recovery.Last.Index

	slices.SortStableFunc(found.findings, func(a, b resource.Finding) int { return compareChanges(a.LaterChange, b.LaterChange) })
	out.Findings = fitting(found.findings)
	out.Settings = true
	for _, f := range found.findings[len(out.Findings):] {
		if !f.Agrees {
			out.More++
		}
	}
	return out, nil
}

func (c *Controller) examineNow(ctx context.Context, id gallery.StoreID) (*verdict, error) {
	if _, _, err := c.o.Reads.Barrier(ctx, raftclient.Strong); err != nil {
		return nil, err
	}
	store, served := c.o.Stores.Store(id)
	if !served {
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Message: "it is out of service"}
	}
	v := c.o.State.View()
	found, _, err := c.examine(ctx, v, id, store)
	if err != nil {
		return nil, &gallery.Error{Kind: gallery.ErrUnavailable, Err: err}
	}

	// Update the LaterChanges problem now, so that it is gone when the operator's takeover command returns. The worker
	// would notice the takeover only at its next step.
	if w, running := c.workers.Load(id); running {
		w.(*worker).noteChanges(v, found)
	}
	return found, nil
}

// examine lists a store's catalog, and compares the entries of earlier generations with the cluster state. It also
// returns the reading, which holds the listed keys and the entries that the catalog should have.
func (c *Controller) examine(ctx context.Context, v *state.View, id gallery.StoreID, store blobstore.Store) (*verdict, reading, error) {
	r := reading{view: v, storeID: id, store: store, keys: c.o.Keys, history: c.o.History, want: derive(v, id)}
	if r.want == nil {
		return nil, r, fmt.Errorf("the cluster has no store %.40q", id)
	}
	var err error
	r.listed, err = catalog.List(ctx, store, catalog.ClusterPrefix(v.Cluster().ID))
	if err != nil {
		return nil, r, err
	}
	found, err := c.evidenceOf(id).examine(ctx, r)
	return found, r, err
}

// AdoptKey makes a region use the wrapped data key in the catalog of one of its stores. It applies to a key that was
// wrapped after the state from which the cluster was recovered.
func (c *Controller) AdoptKey(ctx context.Context, id gallery.StoreID, domain gallery.Domain) error {
	s := c.o.State.View().Store(id)
	if s == nil {
		return &gallery.Error{Kind: gallery.ErrNotFound, Field: "store", Message: fmt.Sprintf("no store has the id %.40q", id)}
	}
	return c.askNodesOf(ctx, s, func(ctx context.Context, node gallery.NodeID) error {
		if node == c.o.Self {
			return c.AdoptKeyHere(ctx, id, domain)
		}
		return c.o.Peers.AdoptKey(ctx, node, id, domain)
	})
}

// AdoptKeyHere is AdoptKey for a store of this node.
func (c *Controller) AdoptKeyHere(ctx context.Context, id gallery.StoreID, domain gallery.Domain) error {
	found, err := c.examineNow(ctx, id)
	if err != nil {
		return err
	}
	if key := found.laterKeys[domain]; key != nil {
		return c.o.Keys.Adopt(ctx, domain, wrappedKey(key))
	}
	if own := found.dataKeys.regionKey(domain); own != nil && afterRecovery(found.dataKeys.reading.view, own.Rotated) {
		return nil // a repeated request, or one for another store of the region
	}
	return &gallery.Error{
		Kind:    gallery.ErrNotFound,
		Field:   "domain",
		Message: fmt.Sprintf("the store has no later data key for %.80q that its region can unwrap", domain),
	}
}
