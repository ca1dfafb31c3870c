package scrub_test

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"testing"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/collect"
	"loggia/transfer/intake"
	"loggia/transfer/pack"
	"loggia/transfer/scrub"
	"loggia/transfer/serve/servetest"
)

type harness struct {
	*servetest.Region
	t     testing.TB
	disks []intake.Result
}

func newHarness(t testing.TB) *harness {
	g := &harness{Region: servetest.New(t, servetest.Memory()), t: t}
	r := servetest.Random(t)
	d := servetest.Scaled(r, 2<<20, 12<<20)
	first := g.Publish(d, servetest.Params())
	g.disks = append(g.disks, first, g.Publish(servetest.Change(r, d, 10), servetest.Params(), first.Root))
	return g
}

func (g *harness) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *harness) check(quick bool) (found []scrub.Finding, last scrub.Progress) {
	g.t.Helper()
	s := collect.State{Index: g.Epoch, Segments: g.Live}
	for _, d := range g.disks {
		s.Whole = append(s.Whole, collect.Disk{Name: d.Root.Short(), Root: d.Root, Table: d.Table})
	}
	g.must(scrub.Run(context.Background(), scrub.Options{Repository: g.Repo, State: s, TempDir: g.t.TempDir(), Quick: quick,
		Found:    func(f scrub.Finding) error { found = append(found, f); return nil },
		Progress: func(p scrub.Progress) { last = p }}))
	return found, last
}

// bad drops the findings for orphans, such as the checkpoints and superseded segments of uploads.
func bad(found []scrub.Finding) (out []scrub.Finding) {
	for _, f := range found {
		if f.Kind != scrub.Orphaned {
			out = append(out, f)
		}
	}
	return out
}

func (g *harness) key(kind string) (key string, b []byte) {
	g.t.Helper()
	g.must(g.Store.List(context.Background(), g.Repo.Keys.Prefix()+kind, "", func(i blobstore.Info) error {
		if key == "" {
			key, b = i.Key, make([]byte, i.Size)
		}
		return nil
	}))
	body, err := g.Store.Get(context.Background(), key, 0, -1)
	g.must(err)
	defer body.Close()
	for at := 0; at < len(b); {
		n, err := body.Read(b[at:])
		if at += n; at < len(b) {
			g.must(err)
		}
	}
	return key, b
}

func TestIntactRepository(t *testing.T) {
	g := newHarness(t)
	for _, quick := range []bool{false, true} {
		found, p := g.check(quick)
		if len(bad(found)) > 0 || p.Packs != p.PacksTotal || p.Bytes != p.BytesTotal || p.Disks != 2 || p.Bytes == 0 {
			t.Errorf("quick %v: found %+v, progress %+v", quick, bad(found), p)
		}
	}
}

func TestFinds(t *testing.T) {
	put := func(g *harness, key string, b []byte) { g.must(g.Store.Put(context.Background(), key, b)) }
	drop := func(g *harness, key string) { g.must(g.Store.Delete(context.Background(), key)) }
	for name, tc := range map[string]struct {
		plant func(g *harness) string
		want  scrub.Kind
		quick bool // a quick scrub also finds it
	}{
		"a pack is gone":                     {func(g *harness) string { k, _ := g.key("p/"); drop(g, k); return k }, scrub.Lost, true},
		"a pack is short":                    {func(g *harness) string { k, b := g.key("p/"); put(g, k, b[:len(b)-1]); return k }, scrub.Damaged, true},
		"a frame is flipped":                 {func(g *harness) string { k, b := g.key("p/"); b[100] ^= 1; put(g, k, b); return k }, scrub.Damaged, false},
		"a directory is flipped":             {func(g *harness) string { k, b := g.key("p/"); b[len(b)-100] ^= 1; put(g, k, b); return k }, scrub.Damaged, false},
		"a tree's pack is gone":              {func(g *harness) string { k, _ := g.key("m/"); drop(g, k); return k }, scrub.Lost, true},
		"a pack that no disk needs is gone":  {func(g *harness) string { k, _ := g.key("p/"); drop(g, k); g.disks = nil; return k }, scrub.Lost, true},
		"a pack that no disk needs is short": {func(g *harness) string { k, b := g.key("p/"); put(g, k, b[:len(b)-1]); g.disks = nil; return k }, scrub.Damaged, true},
		"a live segment is gone":             {func(g *harness) string { k := g.Repo.Keys.Segment(g.Live[0].Epoch, g.Live[0].ID); drop(g, k); return k }, scrub.Lost, true},
		"a tree is flipped":                  {func(g *harness) string { k, b := g.key("m/"); b[len(b)-100] ^= 1; put(g, k, b); return k }, scrub.Damaged, false},
		"a live segment is flipped": {func(g *harness) string {
			k, b := g.key(strings.TrimPrefix(g.Repo.Keys.Segment(g.Live[0].Epoch, g.Live[0].ID), g.Repo.Keys.Prefix()))
			b[100] ^= 1
			put(g, k, b)
			return k
		}, scrub.Damaged, false},
		"a record is gone": {func(g *harness) string { k, _ := g.key("v/"); drop(g, k); return g.disks[0].Root.String() }, scrub.Lost, true},
		"a record is corrupt": {func(g *harness) string {
			k, b := g.key("v/")
			for i := range b {
				b[i] ^= 0xff
			}
			put(g, k, b)
			return k
		}, scrub.Damaged, false},
		"a record names another table": {func(g *harness) string {
			k, b := g.key("v/")
			put(g, k, bytes.ReplaceAll(b, []byte(g.disks[0].Table.String()), []byte(g.disks[1].Table.String())))
			return k
		}, scrub.Damaged, false},
		"an unlisted pack": {func(g *harness) string {
			k := g.Repo.Keys.Pack(pack.Data, 1, digest.Of([]byte("stray")))
			put(g, k, []byte("stray"))
			return k
		}, scrub.Orphaned, true},
		"a foreign key": {func(g *harness) string {
			k := g.Repo.Keys.Prefix() + "readme.txt"
			put(g, k, []byte("hello"))
			return k
		}, scrub.Unknown, true},
		"the log lacks a segment": {func(g *harness) string { g.Live = g.Live[1:]; return "" }, scrub.Unindexed, true},
	} {
		t.Run(name, func(t *testing.T) {
			g := newHarness(t)
			key := tc.plant(g)
			for _, quick := range []bool{false, true} {
				found, _ := g.check(quick)
				there := slices.ContainsFunc(found, func(f scrub.Finding) bool {
					return f.Kind == tc.want && (strings.Contains(f.Key, key) || key == "" || f.Kind == scrub.Unindexed)
				})
				if there != (tc.quick || !quick) {
					t.Errorf("quick %v: found %+v", quick, bad(found))
				}
			}
		})
	}
}

// lagging is a store whose listings do not show some keys yet.
type lagging struct {
	blobstore.Store
	hides string
}

func (l lagging) List(ctx context.Context, prefix, after string, fn func(blobstore.Info) error) error {
	return l.Store.List(ctx, prefix, after, func(i blobstore.Info) error {
		if strings.Contains(i.Key, l.hides) {
			return nil
		}
		return fn(i)
	})
}

// An object that the listing omits is looked up before it is reported as lost.
func TestLaggingListing(t *testing.T) {
	g := newHarness(t)
	g.Repo = g.Repo.Over(lagging{g.Store, "/v/"})
	if found, _ := g.check(false); len(bad(found)) > 0 {
		t.Errorf("found %+v", bad(found))
	}
}
