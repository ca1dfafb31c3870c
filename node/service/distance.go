package service

import (
	"context"

	"loggia/api/manage"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func (s *Cluster) Distances(context.Context) ([]gallery.Distance, error) {
	return values(s.o.State.View().Distances()), nil
}

// distancesOf returns the configured link costs of a region.
func distancesOf(v *state.View, r gallery.RegionName) (out []v1.Distance) {
	for _, d := range v.Distances() {
		if d.Pair.A == r || d.Pair.B == r {
			out = append(out, manage.ShowDistance(*d))
		}
	}
	return out
}

func pairOf(r gallery.RegionPair) (gallery.RegionPair, error) {
	a, err := gallery.ParseRegionName(string(r.A))
	if err != nil {
		return gallery.RegionPair{}, err
	}
	b, err := gallery.ParseRegionName(string(r.B))
	if err != nil {
		return gallery.RegionPair{}, err
	}
	p := gallery.PairOf(a, b)
	return p, p.Validate()
}

func (s *Cluster) PutDistance(ctx context.Context, d gallery.Distance) (_ gallery.Distance, err error) {
	if d.Pair, err = pairOf(d.Pair); err != nil {
		return d, err
	}
	return put[gallery.Distance](ctx, s.core, &command.DistancePut{Distance: d})
}

func (s *Cluster) RemoveDistance(ctx context.Context, r gallery.RegionPair) error {
	p, err := pairOf(r)
	if err != nil {
		return err
	}
	_, err = s.propose(ctx, &command.DistanceRemove{Pair: p})
	return err
}
