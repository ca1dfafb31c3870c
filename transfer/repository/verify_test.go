package repository_test

import (
	"errors"
	"slices"
	"testing"

	"loggia/blobstore"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// Confirm notices the loss of any pack or segment that a new disk relies on. It blames only packs of the older index.
func TestConfirm(t *testing.T) {
	ctx, r, random := t.Context(), servetest.New(t, servetest.Memory()), servetest.Random(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keys := func(kind string) (out []string) {
		must(r.Store.List(ctx, r.Repo.Keys.Prefix()+kind, "", func(i blobstore.Info) error { out = append(out, i.Key); return nil }))
		return out
	}
	d := servetest.Solid(random, 2<<20)
	base := r.Publish(d, servetest.Params())
	before, shared, old := r.View(), keys("p/"), keys("")
	next := r.Publish(append(d, servetest.Solid(random, 1<<20)...), servetest.Params(), base.Root)
	_, err := before.Confirm(ctx, next.Index, next.Root, next.Table)
	must(err)

	fresh := slices.DeleteFunc(slices.Concat(keys("p/"), keys("m/"), keys("i/")), func(k string) bool { return slices.Contains(old, k) })
	for _, key := range append(fresh, shared...) {
		must(blobstore.Copy(ctx, r.Store, key, "saved"))
		must(r.Store.Delete(ctx, key))
		lost, err := before.Confirm(ctx, next.Index, next.Root, next.Table)
		if !errors.Is(err, repository.ErrMissing) || (len(lost) == 1) != slices.Contains(shared, key) {
			t.Errorf("without %s: %d older packs are blamed, %v", key, len(lost), err)
		}
		must(blobstore.Copy(ctx, r.Store, "saved", key))
	}
}
