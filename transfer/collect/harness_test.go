package collect_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"loggia/blobstore"
	"loggia/internal/digest"
	"loggia/transfer/collect"
	"loggia/transfer/frame"
	"loggia/transfer/intake"
	"loggia/transfer/repository"
	"loggia/transfer/serve/servetest"
)

// testDisk is a published disk and its contents.
type testDisk struct {
	intake.Result
	bytes servetest.Disk
}

// harness is a region plus the part of the cluster state that the collector uses.
type harness struct {
	*servetest.Region
	t       testing.TB
	rnd     *rand.Rand
	disks   map[string]testDisk
	deleted []collect.Disk // since the last collection that ended
	open    []uint64
	compact bool
	accept  bool
	purge   bool
	most    int // Options.MostDead
	adjust  func(*collect.State)

	space        collect.Space // Options.Defragment
	growth       float64
	resume       collect.Cursor
	current      []string // names of disks
	collections  []uint64 // epochs
	lastBuild    uint64   // the epoch of an aged disk's publish
	uncompressed bool     // the frames that a run creates

	progress func(*repository.Writer, collect.Progress) // may be nil

	condemned struct {
		collect.Condemned
		claim uint64
	}
}

func newHarness(t testing.TB, s blobstore.Store) *harness {
	return &harness{Region: servetest.New(t, s), t: t, rnd: servetest.Random(t), disks: map[string]testDisk{}, compact: true}
}

func (g *harness) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

func (g *harness) publish(name string, d servetest.Disk, bases ...string) {
	g.t.Helper()
	var roots []digest.Digest
	for _, b := range bases {
		roots = append(roots, g.disks[b].Root)
	}
	g.disks[name] = testDisk{g.Publish(d, servetest.Params(), roots...), d}
}

func (g *harness) remove(name string) {
	g.t.Helper()
	d := g.disks[name]
	delete(g.disks, name)
	g.deleted = append(g.deleted, collect.Disk{Name: name, Root: d.Root, Table: d.Table, Size: d.bytes.Size()})
}

func (g *harness) state() collect.State {
	s := collect.State{Index: g.Epoch, Segments: slices.Clone(g.Live), Deleted: slices.Clone(g.deleted), Open: g.open}
	for name, d := range g.disks {
		s.Whole = append(s.Whole, collect.Disk{Name: name, Root: d.Root, Table: d.Table})
	}
	slices.SortFunc(s.Whole, func(a, b collect.Disk) int { return a.Root.Compare(b.Root) })
	for _, name := range g.current {
		s.Current = append(s.Current, collect.Disk{Name: name, Root: g.disks[name].Root, Table: g.disks[name].Table})
	}
	if g.space != nil {
		s.Leases = map[uint64]bool{}
		for epoch := range g.Epoch + 1 {
			s.Leases[epoch] = slices.Contains(g.collections, epoch)
		}
	}
	if g.adjust != nil {
		g.adjust(&s)
	}
	return s
}

// begin creates a run under a new lease.
func (g *harness) begin() (*collect.Run, *repository.Writer) {
	g.t.Helper()
	w := g.Writer(nil)
	g.collections = append(g.collections, w.Epoch())
	var encoder frame.Compressor
	if !g.uncompressed {
		encoder = g.Encoder
	}
	r, err := collect.New(collect.Options{Repository: g.Repo, Writer: w, TempDir: g.t.TempDir(), Encoder: encoder, Compact: g.compact, Accept: g.accept, Purge: g.purge, MostDead: g.most,
		Defragment: g.space, Growth: g.growth, Resume: g.resume, Reached: func(context.Context) (uint64, error) { return g.Epoch, nil }})
	g.must(err)
	if g.progress != nil {
		r.Progress = func(p collect.Progress) { g.progress(w, p) }
	}
	return r, w
}

// commit applies the result of Condemn, as the state machine would.
func (g *harness) commit(c collect.Condemned, claim uint64) {
	g.Live = slices.DeleteFunc(slices.Clone(g.Live), func(s repository.SegmentRef) bool { return slices.Contains(c.Remove, s.ID) })
	g.Live = append(slices.Clone(c.Add), g.Live...)
	g.condemned.Condemned, g.condemned.claim = c, claim
	g.Epoch++
}

// collect runs a full collection. An error leaves the same state as a crash.
func (g *harness) collect() (collect.Report, error) {
	g.t.Helper()
	ctx := context.Background()
	if err := g.sweep(); err != nil {
		return collect.Report{}, err
	}
	began := len(g.deleted)
	r, w := g.begin()
	defer w.Close()
	defer r.Close()
	if err := r.Survey(ctx, g.state()); err != nil {
		return r.Report(), err
	}
	c, err := r.Condemn(ctx)
	if err != nil || c.List.IsZero() {
		return r.Report(), err
	}
	g.commit(c, w.Epoch())
	if c.Began > 0 {
		g.deleted = g.deleted[began:]
	}
	return r.Report(), g.sweep()
}

// sweepList runs a sweep of any stored list, and commits nothing.
func (g *harness) sweepList(claim uint64, list digest.Digest) error {
	r, w := g.begin()
	defer w.Close()
	defer r.Close()
	_, err := r.Sweep(context.Background(), g.state(), collect.SweepOptions{Claim: claim, List: list})
	return err
}

// sweep deletes the committed list's keys, if there is one.
func (g *harness) sweep() error {
	c := g.condemned
	if c.List.IsZero() {
		return nil
	}
	r, w := g.begin()
	defer w.Close()
	defer r.Close()
	_, err := r.Sweep(context.Background(), g.state(), collect.SweepOptions{Claim: c.claim, List: c.List})
	if err != nil && !errors.Is(err, collect.ErrUnreadable) {
		return err
	}
	restored, err := w.Segment(context.Background())
	if err != nil {
		return err
	}
	g.Live = append(restored, g.Live...)
	g.condemned.Condemned = collect.Condemned{}
	return collect.DropList(context.Background(), g.Repo, c.claim, c.List)
}

func (g *harness) mustCollect() collect.Report {
	g.t.Helper()
	r, err := g.collect()
	g.must(err)
	return r
}

// check reads every disk back.
func (g *harness) check() {
	g.t.Helper()
	for _, d := range g.disks {
		g.Check(d.Result, d.bytes)
	}
}

// keys lists the store.
func (g *harness) keys() (keys []string, bytes int64) {
	g.t.Helper()
	g.must(g.Store.List(context.Background(), g.Repo.Keys.Prefix(), "", func(i blobstore.Info) error {
		keys = append(keys, i.Key)
		bytes += i.Size
		return nil
	}))
	return keys, bytes
}

// fresh returns the size of a new store that contains only the current disks.
func (g *harness) fresh() int64 {
	g.t.Helper()
	other := newHarness(g.t, servetest.Memory())
	var names []string
	for name := range g.disks {
		names = append(names, name)
	}
	slices.Sort(names)
	for i, name := range names {
		other.publish(name, g.disks[name].bytes, names[max(0, i-1):i]...)
	}
	_, bytes := other.keys()
	return bytes
}

func wantStop(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

func version(n int) string { return fmt.Sprintf("v%03d", n) }
