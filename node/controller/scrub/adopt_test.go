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
	"loggia/node/controller/controllertest"
	"loggia/transfer/collect"
	"loggia/transfer/repository"
)

func TestAdoptsAReplicaThatMovedAfterTheBackup(t *testing.T) {
	r, ctx := sound(t), t.Context()
	r.Do(&command.ClusterSetGeneration{Generation: 2})
	r.Do(&command.StoresServed{Node: node(1)})
	r.Repos.Remove(store(2))
	c := r.checker(1)
	c.o.Period = 0
	a := &adopter{o: c.o}
	addStore := func(n int, name string) {
		r.Do(&command.StorePut{Store: gallery.Store{ID: store(n), Region: "b", Name: name, Class: gallery.ClassStandard,
			Kind: gallery.KindFilesystem, Nodes: []gallery.NodeID{node(1)}}})
		r.Key.Store = store(n)
		repo, err := r.Repos.Repository(r.Key)
		r.Must(err)
		r.Must(repo.Store.Delete(ctx, repository.IdentityKey))
		r.Must(repository.WriteIdentity(ctx, repo.Store,
			repository.Identity{Cluster: string(controllertest.ClusterID), Generation: 2, Region: "b", Store: string(store(n))}))
		r.Must(c.pass(ctx, r.Key, slog.New(slog.DiscardHandler)))
		for range 2 {
			a.step(ctx, r.Machine.View())
			r.Now = r.Now.Add(adoptDelay)
		}
	}

	r.Repos.Add(store(3), memory.New(time.Now, 0))
	if addStore(3, "empty"); r.Replica(1).Store != store(2) {
		t.Fatalf("adopted by an empty store: %+v", r.Replica(1))
	}
	r.Repos.Add(store(4), r.Faults)
	addStore(4, "new")
	if got := r.Replica(1); got.Store != store(4) || got.State != gallery.ReplicaCompleted || r.missing(r.chunks(1)) > 0 {
		t.Errorf("not adopted: %+v", got)
	}
}

func TestReindexDropsPacksOfAnInlineList(t *testing.T) {
	r := sound(t)
	key := r.keys("p/")[0]
	keys := []string{strings.TrimPrefix(key, r.Repo.Keys.Prefix())}
	claim := r.Do(&command.RepositoryClaim{Repository: r.Key, Node: node(1), Lease: lease}).Value.(*gallery.Repository).Claim.Epoch
	r.Do(&command.RepositoryCondemn{Repository: r.Key, Epoch: r.Row().Epoch, Claim: claim, Marked: r.Entries(), Keys: keys,
		List: digest.Of(collect.NewList(keys).Encode())})
	r.Must(r.checker(1).pass(t.Context(), r.Key, slog.New(slog.DiscardHandler)))
	if r.Row().Unsure || r.listed(key) {
		t.Errorf("writers may rely on a pack that is about to be deleted: %+v", r.Row())
	}
}
