package gc

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/gallery"
	"loggia/node/controller/cataloger"
	"loggia/node/controller/controllertest"
	"loggia/node/data/stores"
	"loggia/node/nodetest"
	"loggia/transfer/chunk"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

const grace = time.Hour

// harness is the GC controller of node 1 and its repository.
type harness struct {
	*controllertest.Repository
	*Loop
	log strings.Builder

	other   *servetest.Region // the repository of region a, if the test has stored something there
	offline bool              // region a does not answer
}

// FindNode implements Trees.
func (r *harness) FindNode(ctx context.Context, _ *gallery.Disk, id chunk.ID) ([]byte, error) {
	if r.offline {
		return nil, errors.New("region a does not answer")
	}
	if r.other == nil {
		return nil, repository.ErrMissing
	}
	view, err := r.other.Repo.Open(ctx, r.other.Live)
	r.Must(err)
	defer view.Close()
	return view.Node(ctx, id)
}

func newHarness(t *testing.T) *harness {
	r := &harness{Repository: controllertest.NewRepository(t)}
	r.Loop = New(Options{Self: controllertest.Node(1), Region: "b", State: r.Machine, Reports: r,
		Reads: nodetest.Barrier(nil), Claims: r.Claims(1), Repos: r.Repos, Trees: r, Catalogs: cataloger.New(cataloger.Options{}), Pool: r.Packs, Encoder: r.Encoder,
		TempDir: t.TempDir(), Period: 6 * time.Hour, Grace: grace, Defragment: true, Clock: nodetest.Clock(r.Clock), Log: slog.New(slog.DiscardHandler)})
	r.maxGrowth = 100 // a tenth of these repositories is less than a frame
	return r
}

// step runs the repository's next step, skipping the grace period of a pending list.
func (r *harness) step() {
	r.T.Helper()
	if r.Row().Condemned != nil {
		r.Now = r.Now.Add(grace)
	}
	r.Must(r.Loop.step(r.T.Context(), r.Key, slog.New(slog.NewTextHandler(io.MultiWriter(&r.log, r.T.Output()), nil))))
}

// check reads every disk back through the committed segments.
func (r *harness) check() {
	r.T.Helper()
	r.Live = stores.Refs(r.Row().Segments)
	for _, d := range r.Disks {
		r.Check(d.Result, d.Content)
	}
}

// freed asserts that the last collection finished and deleted these packs.
func (r *harness) freed(packs []string) {
	r.T.Helper()
	left, _ := r.Objects("p/")
	left = slices.DeleteFunc(left, func(key string) bool { return !slices.Contains(packs, key) })
	if last := r.Row().Last; last.State != gallery.CollectionDone || len(packs) == 0 || len(left) > 0 {
		r.T.Errorf("%d of %d packs are left, %+v", len(left), len(packs), last)
	}
}
