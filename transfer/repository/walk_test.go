package repository_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"loggia/blobstore"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// unreadableNode is a view that fails to read one tree node.
type unreadableNode struct {
	*repository.View
	id  chunk.ID
	err error
}

func (v unreadableNode) Node(ctx context.Context, id chunk.ID) ([]byte, error) {
	if id == v.id {
		return nil, v.err
	}
	return v.View.Node(ctx, id)
}

func TestWalk(t *testing.T) {
	r := servetest.New(t, servetest.Memory())
	content := servetest.Solid(servetest.Random(t), 1<<20)
	disk := r.Publish(append(content, content...), servetest.Params())
	view := r.View()
	run := func(w repository.Walk) (repository.Gaps, error) { return w.Run(t.Context(), disk.Root, disk.Table) }

	kinds := map[chunk.ID]pack.Kind{}
	var nodes []chunk.ID
	gaps, err := run(repository.Walk{Holder: view, Found: func(id chunk.ID, loc index.Location) error {
		kinds[id] = loc.Kind
		if loc.Kind == pack.Nodes {
			nodes = append(nodes, id)
		}
		return nil
	}})
	if err != nil || !gaps.Whole() || gaps.Unwalked || len(nodes) < 4 || len(kinds) == len(nodes) {
		t.Fatalf("a whole disk: %+v, %v, with %d nodes of %d ids", gaps, err, len(nodes), len(kinds))
	}
	noData := view.Without(func(p index.Pack) bool { return p.Kind == pack.Data })

	t.Run("missing chunks", func(t *testing.T) {
		lacking := map[chunk.ID]pack.Kind{}
		gaps, err := run(repository.Walk{Holder: noData, Lacks: func(id chunk.ID, kind pack.Kind) error {
			lacking[id] = kind
			return nil
		}})
		if err != nil || !errors.Is(gaps.First, repository.ErrMissing) || gaps.Unwalked || len(gaps.BadPacks) > 0 {
			t.Errorf("%+v, %v", gaps, err)
		}
		for id, kind := range kinds {
			if (lacking[id] == pack.Data) != (kind == pack.Data) {
				t.Fatalf("%s is of kind %c, and lacking as %q", id.Short(), kind, lacking[id])
			}
		}
		if gaps, err := run(repository.Walk{Holder: noData}); err != nil || gaps.Whole() {
			t.Errorf("without a callback: %+v, %v", gaps, err)
		}
	})
	t.Run("skipped subtrees", func(t *testing.T) {
		skip := func(id chunk.ID) (bool, error) { return id != disk.Root, nil }
		if gaps, err := run(repository.Walk{Holder: noData, Skip: skip}); err != nil || !gaps.Whole() {
			t.Errorf("%+v, %v", gaps, err)
		}
	})
	t.Run("unreadable nodes", func(t *testing.T) {
		continued := func(chunk.ID, pack.Kind) error { return nil }
		for _, id := range nodes {
			loc, _, _ := view.Lookup(id)
			blamed := []index.Pack{loc.In()}
			for _, lacks := range []func(chunk.ID, pack.Kind) error{nil, continued} {
				gaps, err := run(repository.Walk{Holder: unreadableNode{view, id, repository.ErrDamaged}, Lacks: lacks})
				if err != nil || !errors.Is(gaps.First, repository.ErrDamaged) || !gaps.Unwalked || !slices.Equal(gaps.BadPacks, blamed) {
					t.Errorf("node %s is damaged: %+v, %v", id.Short(), gaps, err)
				}
				gaps, err = run(repository.Walk{Holder: unreadableNode{view, id, blobstore.ErrUnavailable}, Lacks: lacks})
				if !errors.Is(err, blobstore.ErrUnavailable) || !slices.Equal(gaps.BadPacks, blamed) {
					t.Errorf("the store fails at node %s: %+v, %v", id.Short(), gaps, err)
				}
			}
		}
	})
	t.Run("a callback's error is no gap", func(t *testing.T) {
		failed := fmt.Errorf("another read: %w", repository.ErrDamaged)
		for name, walk := range map[string]repository.Walk{
			"Skip":  {Holder: view, Skip: func(chunk.ID) (bool, error) { return false, failed }},
			"Found": {Holder: view, Found: func(chunk.ID, index.Location) error { return failed }},
			"Lacks": {Holder: noData, Lacks: func(chunk.ID, pack.Kind) error { return failed }},
		} {
			if _, err := run(walk); !errors.Is(err, failed) {
				t.Errorf("%s: %v", name, err)
			}
		}
	})
}
