package scrub

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"loggia/blobstore/memory"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/transfer/collect"
	"loggia/transfer/repository"
)

func TestAdoptsAReplicaThatMovedAfterTheBackup(t *testing.T) {
	r, ctx := sound(t), t.Context()
	r.do(&command.ClusterSetGeneration{Generation: 2})
	r.do(&command.StoresServed{Node: node(1)})
	r.depot.Remove(store(2))
	c := r.checker(1)
	c.o.Period = 0
	a := &adopter{o: c.o}
	addStore := func(n int, name string) {
		r.do(&command.StorePut{Store: gallery.Store{ID: store(n), Region: "b", Name: name, Class: gallery.ClassStandard,
			Kind: gallery.KindFilesystem, Nodes: []gallery.NodeID{node(1)}}})
		r.key.Store = store(n)
		repo, err := r.depot.Repository(r.key)
		r.must(err)
		r.must(repo.Store.Delete(ctx, repository.IdentityKey))
		r.must(repository.WriteIdentity(ctx, repo.Store,
			repository.Identity{Cluster: string(cluster), Generation: 2, Region: "b", Store: string(store(n))}))
		r.must(c.turn(ctx, r.key, slog.New(slog.DiscardHandler)))
		for range 2 {
			a.step(ctx, r.m.View())
			r.now = r.now.Add(adoptDelay)
		}
	}

	r.depot.Add(store(3), memory.New(time.Now, 0))
	if addStore(3, "empty"); r.replica(1).Store != store(2) {
		t.Fatalf("adopted by an empty store: %+v", r.replica(1))
	}
	r.depot.Add(store(4), r.store)
	addStore(4, "new")
	if got := r.replica(1); got.Store != store(4) || got.State != gallery.ReplicaCompleted || r.missing(r.chunks(1)) > 0 {
		t.Errorf("not adopted: %+v", got)
	}
}

func TestReindexDropsPacksOfAnInlineList(t *testing.T) {
	r := sound(t)
	key := r.keys("p/")[0]
	keys := []string{strings.TrimPrefix(key, r.Repo.Keys.Prefix())}
	claim := r.do(&command.RepositoryClaim{Repository: r.key, Node: node(1), Lease: lease}).Value.(*gallery.Repository).Claim.Epoch
	r.do(&command.RepositoryCondemn{Repository: r.key, Epoch: r.row().Epoch, Claim: claim, Marked: r.index, Keys: keys,
		List: digest.Of(collect.NewList(keys).Encode())})
	r.must(r.checker(1).turn(t.Context(), r.key, slog.New(slog.DiscardHandler)))
	if r.row().Unsure || r.listed(key) {
		t.Errorf("writers may rely on a pack that is about to be deleted: %+v", r.row())
	}
}
