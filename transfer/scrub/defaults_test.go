package scrub_test

import (
	"bytes"
	"context"
	"strings"
	"testing"

	"loggia/blobstore"
	"loggia/transfer/collect"
	"loggia/transfer/intake"
	"loggia/transfer/manifest"
	"loggia/transfer/publish"
	"loggia/transfer/replicate"
	"loggia/transfer/repository"
	"loggia/transfer/scrub"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
)

type directUpload struct{ *intake.Session }

func (u directUpload) Send(ctx context.Context, worker int, batch []byte) error {
	return u.Batch(ctx, worker, bytes.NewReader(batch))
}

// A disk is published, replicated and scrubbed without a pool, a decoder or a callback.
func TestDataPathWorksWithItsDefaults(t *testing.T) {
	ctx, disk := t.Context(), servetest.Disk(strings.Repeat("compressible", 1<<14))
	require := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	from, to := servetest.New(t, servetest.Memory()), servetest.New(t, servetest.Memory())
	for _, g := range []*servetest.Region{from, to} {
		var err error
		g.Repo, err = repository.New(repository.Options{Store: g.Store, Keys: g.Repo.Keys, Cache: t.TempDir()})
		require(err)
	}

	session, err := intake.Open(ctx, intake.Config{Repository: from.Repo, View: from.View(), Epoch: 1, Length: disk.Size()})
	require(err)
	defer session.Close()
	sent, err := publish.Run(ctx, directUpload{session}, disk, publish.Options{})
	require(err)
	stored, err := session.Commit(ctx, sent.Root)
	require(err)
	from.Live = stored.Index.Add
	_, err = manifest.Reach(ctx, from.View(), stored.Root, manifest.Visitor{})
	require(err)

	writer, err := to.Repo.NewWriter(ctx, repository.WriterOptions{Epoch: 1})
	require(err)
	require(replicate.Run(ctx, replicate.NewTarget(to.View(), writer), replicate.Options{
		Disk:    replicate.Identity{Root: stored.Root, Table: stored.Table},
		Sources: []replicate.Source{replicate.OneByOne(serve.Local{View: from.View()})},
	}))
	to.Finish(writer, stored)
	to.Check(stored, disk)

	o := scrub.Options{Repository: to.Repo, Part: &scrub.Part{},
		State: collect.State{Segments: to.Live, Whole: []collect.Disk{{Root: stored.Root, Table: stored.Table}}}}
	require(scrub.Run(ctx, o))
	var pack string
	require(to.Store.List(ctx, "", "", func(i blobstore.Info) error {
		if strings.Contains(i.Key, "/p/") {
			pack = i.Key
		}
		return nil
	}))
	require(to.Store.Delete(ctx, pack))
	if err := scrub.Run(ctx, o); err == nil || !strings.Contains(err.Error(), pack) {
		t.Errorf("a scrub without a callback returned %v for a lost pack", err)
	}
}
