package stores

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/nodetest"
)

func (r *rig) stateWith(t *testing.T, row gallery.Repository) nodetest.State {
	s := state.New()
	tx := s.Begin(1, 1, time.Now())
	state.Put(tx, &gallery.Store{ID: r.row.Key.Store, Region: "a", Name: "main"})
	state.Put(tx, &row)
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	return s.View
}

func TestNodePrunesItsCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		removed := r.row.Key
		removed.Store = "55555555-0000-4000-8000-000000000002"
		foreign := filepath.Join(r.o.Cache, "notes", "aa", "1")
		store := removed // a directory store that is named by a UUID, and lies in the cache's directory
		store.Store = "55555555-0000-4000-8000-000000000003"
		packs := filepath.Join(r.directory(store), "p")
		cached := filepath.Join(r.directory(removed), r.row.Segments[0].ID.String())
		for _, dir := range []string{cached, filepath.Join(r.directory(removed), "runs"), foreign, packs} {
			if err := os.MkdirAll(dir, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		segment := filepath.Join(r.directory(r.row.Key), r.row.Segments[0].ID.String())
		exists := func(path string) bool {
			_, err := os.Stat(path)
			return err == nil
		}
		p := &Pruner{Repos: r.RepositoryCache, Log: slog.New(slog.DiscardHandler)}
		prune := func(row gallery.Repository, kept bool, when string) {
			t.Helper()
			p.State = r.stateWith(t, row)
			time.Sleep(repruneInterval)
			p.pruneAll(t.Context())
			if exists(segment) != kept {
				t.Errorf("%s: the segment exists: %v", when, !kept)
			}
		}
		open := func() *OpenView {
			l, err := r.Open(t.Context(), &r.row)
			if err != nil {
				t.Fatal(err)
			}
			return l
		}

		open().Release()
		prune(r.row, true, "live")
		prune(gallery.Repository{Key: r.row.Key, Unsure: true}, true, "before a reindex")
		l := open()
		prune(gallery.Repository{Key: r.row.Key}, true, "in use")
		l.Release()
		prune(gallery.Repository{Key: r.row.Key}, false, "only in an unused view")
		if exists(filepath.Join(r.o.Cache, string(removed.Store))) || !exists(foreign) || !exists(packs) {
			t.Errorf("the cache has %v", subdirectories(r.o.Cache))
		}
	})
}
