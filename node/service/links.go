package service

import (
	"context"

	"loggia/api/audit"
	"loggia/api/manage"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

func (s *Cluster) Limits(context.Context) ([]gallery.Limit, error) {
	return values(s.o.State.View().Limits()), nil
}

// limitsOf returns the limits that name a region or one of its nodes.
func limitsOf(v *state.View, r gallery.RegionName) (out []v1.Limit) {
	in := func(id gallery.NodeID) bool {
		n := v.Node(id)
		return n != nil && n.Region == r
	}
	for _, l := range v.Limits() {
		if k := l.Key; k.From == r || k.To == r || in(k.FromNode) || in(k.ToNode) {
			out = append(out, manage.ShowLimit(*l))
		}
	}
	return out
}

// limitKey resolves the names of nodes and regions in k.
func limitKey(v *state.View, k gallery.LimitKey) (_ gallery.LimitKey, err error) {
	for _, node := range []*gallery.NodeID{&k.FromNode, &k.ToNode} {
		if *node, err = findNode(v, string(*node)); err != nil {
			return k, err
		}
	}
	for _, region := range []*gallery.RegionName{&k.From, &k.To} {
		if *region == "" {
			continue
		}
		if *region, err = gallery.ParseRegionName(string(*region)); err != nil {
			return k, err
		}
	}
	return k, k.Validate()
}

func (s *Cluster) PutLimit(ctx context.Context, l gallery.Limit, c resource.Condition) (_ gallery.Limit, err error) {
	if l.Key, err = limitKey(s.o.State.View(), l.Key); err != nil {
		return l, err
	}
	return putIf[gallery.Limit](ctx, s.core, c, &command.LimitPut{Limit: l}, func() string {
		old := s.o.State.View().Limit(l.Key)
		if old == nil {
			return ""
		}
		rate := ""
		if s.o.Access.Allowed(audit.Detached(ctx), "Loggia.Cluster/limits/read", gallery.RootScope, "") == nil {
			rate = " of " + old.Rate.String()
		}
		return "this route already has a limit" + rate + "; edit that limit instead"
	})
}

func (s *Cluster) RemoveLimit(ctx context.Context, k gallery.LimitKey) error {
	k, err := limitKey(s.o.State.View(), k)
	if err != nil {
		return err
	}
	_, err = s.propose(ctx, &command.LimitRemove{Key: k})
	return err
}

func (s *Galleries) Pause(ctx context.Context, ref gallery.VersionRef, regions []string) (v1.Steered, error) {
	return s.pauseOrResume(ctx, ref, regions, func(ref gallery.VersionRef, r []gallery.RegionName) command.Command {
		return &command.TransferPause{Version: ref, Regions: r}
	})
}

func (s *Galleries) Resume(ctx context.Context, ref gallery.VersionRef, regions []string) (v1.Steered, error) {
	return s.pauseOrResume(ctx, ref, regions, func(ref gallery.VersionRef, r []gallery.RegionName) command.Command {
		return &command.TransferResume{Version: ref, Regions: r}
	})
}

func (s *Galleries) pauseOrResume(ctx context.Context, ref gallery.VersionRef, regions []string,
	of func(gallery.VersionRef, []gallery.RegionName) command.Command) (v1.Steered, error) {
	var names []gallery.RegionName
	for _, text := range regions {
		name, err := gallery.ParseRegionName(text)
		if err != nil {
			return v1.Steered{}, err
		}
		names = append(names, name)
	}
	done, err := put[command.Steered](ctx, s.core, of(ref, names))
	return v1.Steered{Replicas: done.Replicas}, err
}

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
