package service

import (
	"cmp"
	"context"
	"slices"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// SetRegionPaused implements manage.SiteService.
func (s *Cluster) SetRegionPaused(ctx context.Context, name string, paused bool) (v1.Steered, error) {
	region, err := storageRegion(s.o.State.View(), name)
	if err != nil && (paused || region == "") {
		return v1.Steered{}, err
	}
	out, err := put[command.Steered](ctx, s.core, &command.RegionPause{Region: region, Resume: !paused})
	return v1.Steered{Replicas: out.Replicas}, err
}

// storageRegion looks a region up. For that of a witness, it returns both the name and an error.
func storageRegion(v *state.View, name string) (gallery.RegionName, error) {
	region, err := gallery.ParseRegionName(name)
	switch {
	case err != nil:
		return "", err
	case v.Region(region) == nil:
		return "", notFound("get region", name)
	case v.WitnessRegion(region):
		return region, errorf(gallery.ErrInvalid, "region %q has only a witness, which stores no images; name another region", region)
	}
	return region, nil
}

// StartSpread implements manage.SiteService.
func (s *Cluster) StartSpread(ctx context.Context, name string) (v1.Spread, error) {
	v := s.o.State.View()
	region, err := storageRegion(v, name)
	if err != nil {
		return v1.Spread{}, err
	}
	var moves []command.ReplicaMove
	for _, r := range readLayout(v, region).spread() {
		moves = append(moves, command.ReplicaMove{Disk: r.key.Disk, Slot: r.key.Slot, To: r.at.ID})
	}
	for batch := range slices.Chunk(moves, command.MaxListed) {
		// A retry plans only the remaining moves, so its batches must not share idempotency keys with earlier ones.
		attempt := withAttempt(ctx, int(s.o.State.View().Index()))
		if _, err := s.propose(attempt, &command.RegionSpread{Region: region, Moves: batch}); err != nil {
			return v1.Spread{}, err
		}
	}
	return s.Spread(ctx, name)
}

// CancelSpread implements manage.SiteService.
func (s *Cluster) CancelSpread(ctx context.Context, name string) error {
	region, err := storageRegion(s.o.State.View(), name)
	if err == nil {
		_, err = s.propose(ctx, &command.RegionSpread{Region: region, Cancel: true})
	}
	return err
}

// Spread implements manage.SiteService.
func (s *Cluster) Spread(_ context.Context, name string) (v1.Spread, error) {
	out := v1.Spread{Planned: []v1.StoreMoves{}, Moving: []v1.StoreMoves{}}
	v := s.o.State.View()
	region, err := storageRegion(v, name)
	if err != nil {
		return out, err
	}
	l := readLayout(v, region)
	moves := l.spread()
	out.Sharing = v.DiskNames(l.separated(moves))
	for _, r := range moves {
		out.Planned = addMove(out.Planned, r.from.Name, r.at.Name, r.size)
	}
	out.NoSpace = l.crowded()
	out.PartialStores = l.partialStores()

	for _, r := range v.ReplicasOfRegion(region) {
		if !r.Key.IsMove() {
			continue
		}
		from := v.Store(v.Replica(r.Key.Final()).Store)
		to := cmp.Or(v.Store(r.Store), &gallery.Store{})
		out.Moving = addMove(out.Moving, from.Name, to.Name, v.Disk(r.Key.Disk).CompressedSize())
		if why := moveObstacle(v, r); why != "" {
			out.Blocked++
			out.Error = why
		}
	}
	for _, store := range v.Stores(region) {
		for _, t := range v.KeptCopiesInStore(store.ID) {
			out.Kept++
			if v.ReplicaToReadBack(t.Disk) == nil {
				out.Blocked++
				out.Error = "disk " + string(t.Disk) + " has no healthy replica to read back; see loggia doctor"
			}
		}
	}
	return out, nil
}

func addMove(list []v1.StoreMoves, from, to string, bytes int64) []v1.StoreMoves {
	pair := v1.StoreMoves{From: from, To: to}
	i, found := slices.BinarySearchFunc(list, pair, func(a, b v1.StoreMoves) int {
		return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	if !found {
		list = slices.Insert(list, i, pair)
	}
	list[i].Replicas++
	list[i].Bytes += bytes
	return list
}

// moveObstacle returns why a move does not proceed, or "".
func moveObstacle(v *state.View, move *gallery.Replica) string {
	switch to := v.Store(move.Store); {
	case v.PauseOf(move) != nil:
		return "transfers are paused"
	case move.Reason != "":
		return string(move.Reason) + ": " + move.LastError
	case to != nil && to.Unserved != "":
		return "no node serves store " + to.Path()
	}
	return ""
}
