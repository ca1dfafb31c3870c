package bases

import (
	"context"
	"sync"

	"loggia/api/sample"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/stores"
	"loggia/node/raftclient"
	"loggia/transfer/manifest"
)

// InRepository is the Manifests of one open repository.
type InRepository struct{ Nodes manifest.Getter }

// Find implements Manifests.
func (r InRepository) Find(ctx context.Context, s sample.Sample, in *gallery.Disk) (map[uint64]bool, error) {
	return s.FoundIn(ctx, r.Nodes, in.Root)
}

// InStores is the Manifests of all stores of a node.
type InStores struct {
	State raftclient.State
	Repos *stores.RepositoryCache
}

// Find implements Manifests. It finds nothing in a disk that has no servable replica in a store of the node.
func (n InStores) Find(ctx context.Context, s sample.Sample, in *gallery.Disk) (map[uint64]bool, error) {
	v := n.State.View()
	for _, r := range v.ReplicasOfDisk(in.ID) {
		if !v.Standing(r).In(state.Servable) || !n.Repos.Has(r.Store) {
			continue
		}
		view, err := n.Repos.Open(ctx, v.Repository(r.Repository()))
		if err != nil {
			return nil, err
		}
		defer view.Release()
		return s.FoundIn(ctx, view.Sound, in.Root)
	}
	return nil, nil
}

// Remembering returns Manifests that search each disk for each sample only once.
func Remembering(m Manifests) Manifests { return &remembering{Manifests: m} }

type remembering struct {
	Manifests
	searches sync.Map
}

func (r *remembering) Find(ctx context.Context, s sample.Sample, in *gallery.Disk) (map[uint64]bool, error) {
	search := sync.OnceValues(func() (map[uint64]bool, error) { return r.Manifests.Find(ctx, s, in) })
	first, _ := r.searches.LoadOrStore(string(in.ID)+s.String(), search)
	return first.(func() (map[uint64]bool, error))()
}
