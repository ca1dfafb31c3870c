package lazy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"loggia/internal/chunkcache"
	"loggia/transfer/chunk"
	"loggia/transfer/frame"
	"loggia/transfer/pull"
	"loggia/transfer/serve"
	"loggia/transfer/serve/servetest"
)

const mib = 1 << 20

var errOffline = errors.New("offline")

type testSource struct {
	serve.Local
	content          servetest.Disk
	root             chunk.ID
	truncated        bool
	offline, corrupt atomic.Bool
}

type nodeList [][]byte

func (l *nodeList) Node(b []byte) error { *l = append(*l, slices.Clone(b)); return nil }
func (l *nodeList) Close() error        { return nil }

func (l *nodeList) Next() (node []byte, err error) {
	if len(*l) == 0 {
		return nil, io.EOF
	}
	node, *l = (*l)[0], (*l)[1:]
	return node, nil
}

func (s *testSource) Tree(context.Context) (pull.NodeReader, error) {
	return nil, errors.ErrUnsupported
}

func (s *testSource) Outline(ctx context.Context, maxChunks int64, read func(pull.NodeReader) error) error {
	var nodes nodeList
	if err := serve.Outline(ctx, s.View, s.root, maxChunks, &nodes); err != nil {
		return err
	}
	if s.truncated {
		nodes = nodes[:len(nodes)-1]
	}
	return read(&nodes)
}

func (s *testSource) Leaves(ctx context.Context, spans []int64, read func(pull.NodeReader) error) error {
	var nodes nodeList
	if err := serve.Leaves(ctx, s.View, s.root, spans, &nodes); err != nil {
		return err
	}
	return read(&nodes)
}

func (s *testSource) Fetch(ctx context.Context, wants []pull.Want, _ bool, fn func([]byte, []chunk.Ref) error) error {
	if s.offline.Load() {
		return errOffline
	}
	var ids []chunk.ID
	for _, w := range wants {
		ids = append(ids, w.IDs...)
	}
	_, err := s.Local.Fetch(ctx, ids, func(stored []byte, refs []chunk.Ref) error {
		if s.corrupt.Load() {
			stored, _, _ = frame.Encode(nil, make([]byte, mib), nil)
		}
		return fn(stored, refs)
	})
	return err
}

func publish(t *testing.T, content servetest.Disk) *testSource {
	region := servetest.New(t, servetest.Memory())
	params := chunk.DefaultParams()
	params.Span = mib
	root := region.Publish(content, params).Root
	return &testSource{content: content, root: root,
		Local: serve.Local{View: region.View(), Options: serve.Options{Pool: region.Reads, Decoder: region.Decoder}}}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s *testSource) open(t *testing.T, dir string, limit int64) *Disk {
	d, err := Open(t.Context(), s, Options{Root: s.root, CacheDir: dir, CacheSize: limit, Log: slog.New(slog.DiscardHandler)})
	must(t, err)
	t.Cleanup(d.Close)
	return d
}

func (s *testSource) check(t *testing.T, d *Disk, off, n int64) {
	t.Helper()
	got := bytes.Repeat([]byte{0xff}, int(n))
	if err := d.Read(t.Context(), got, off); err != nil || !bytes.Equal(got, s.content[off:off+n]) {
		t.Errorf("%d bytes at %d are wrong; error: %v", n, off, err)
	}
}

func (s *testSource) checkAll(t *testing.T, d *Disk) {
	t.Helper()
	s.check(t, d, 0, d.Size())
	d.fetches.Wait()
}

func cachedFiles(t *testing.T, dir string) (files []string, total int64) {
	files, _ = filepath.Glob(filepath.Join(dir, "chunks", "*", "*"))
	for _, file := range files {
		info, err := os.Stat(file)
		must(t, err)
		total += info.Size()
	}
	return files, total
}

func TestConcurrentReadersShareASmallCache(t *testing.T) {
	random, dir := servetest.Random(t), t.TempDir()
	content := servetest.Solid(random, 6*mib)
	clear(content[mib : 3*mib])
	clear(content[5*mib+mib/2:])
	s := publish(t, content)
	disks := []*Disk{s.open(t, dir, mib), s.open(t, dir, mib)}
	var readers sync.WaitGroup
	for i := range 100 {
		off := random.Int64N(6 * mib)
		n := min(1+random.Int64N(200_000), 6*mib-off)
		readers.Go(func() { s.check(t, disks[i%2], off, n) })
	}
	readers.Wait()
	for _, d := range disks {
		s.checkAll(t, d)
	}
	if _, total := cachedFiles(t, dir); total == 0 || total > mib {
		t.Errorf("the cache holds %d bytes, want up to 1 MiB", total)
	}
	off := int64(1)
	for i, want := range []int64{mib - 1, 2 * mib, 5 * mib / 2, mib / 2} {
		if length, hole, err := disks[0].BlockStatus(t.Context(), off, 6*mib-off); err != nil || length != want || hole != (i%2 == 1) {
			t.Errorf("extent at %d: %d bytes, hole %v, %v", off, length, hole, err)
		}
		off += want
	}
}

func TestFetchesOnlyWhatIsNeeded(t *testing.T) {
	dir, content := t.TempDir(), servetest.Solid(servetest.Random(t), 4*mib)
	s := publish(t, content)
	d := s.open(t, dir, 16*mib)
	if s.check(t, d, 3*mib, 512); d.Fetched() > mib/3 {
		t.Errorf("one sector fetched %d bytes", d.Fetched())
	}
	for off := int64(0); off < 2*mib; off += mib / 16 {
		s.check(t, d, off, mib/16)
		d.fetches.Wait()
	}
	s.offline.Store(true)
	s.check(t, d, 2*mib+1, mib/3) // read ahead
	s.offline.Store(false)
	s.checkAll(t, d)

	content = slices.Clone(content)
	content[mib+5]++
	next := publish(t, content)
	d = next.open(t, dir, 16*mib)
	if next.checkAll(t, d); d.Fetched() > mib/2 {
		t.Errorf("a version with one changed byte fetched %d bytes", d.Fetched())
	}
}

func TestReadCached(t *testing.T) {
	dir, s := t.TempDir(), publish(t, servetest.Solid(servetest.Random(t), mib))
	d, got := s.open(t, dir, 16*mib), make([]byte, 100_000)
	if d.ReadCached(got, 5) {
		t.Error("an empty cache served a read")
	}
	s.checkAll(t, d)
	if d.ReadCached(got, -1) || d.ReadCached(got, mib-1) {
		t.Error("a read outside the disk succeeded")
	}
	d.Record()
	if !d.ReadCached(got, 5) || !bytes.Equal(got, s.content[5:100_005]) {
		t.Error("a cached read failed or has wrong bytes")
	}
	if _, data := d.Hint(hintLimit); data < 100_000 {
		t.Errorf("the recording covers %d bytes", data)
	}
	must(t, os.RemoveAll(dir))
	if !d.ReadCached(got[:1], 100_004) || got[0] != s.content[100_004] {
		t.Error("the last chunk is not kept in memory")
	}
}

func TestFilledDiskSurvivesEvictionAndAnOutage(t *testing.T) {
	random, dir := servetest.Random(t), t.TempDir()
	s, other := publish(t, servetest.Solid(random, 2*mib)), publish(t, servetest.Solid(random, 2*mib))
	d, competitor := s.open(t, dir, 3*mib), other.open(t, dir, 3*mib)
	pin, err := d.Pin(t.Context())
	must(t, err)
	must(t, d.Fill(t.Context()))
	s.offline.Store(true)
	other.checkAll(t, competitor)
	s.checkAll(t, d)
	if _, err := competitor.Pin(t.Context()); !errors.Is(err, chunkcache.ErrFull) {
		t.Errorf("pinning more than fits: %v", err)
	}
	must(t, pin.Close())
	pin, err = competitor.Pin(t.Context())
	must(t, err)
	must(t, pin.Close())
}

func TestFaultsNeverYieldWrongBytes(t *testing.T) {
	dir, s := t.TempDir(), publish(t, servetest.Solid(servetest.Random(t), 2*mib))
	d := s.open(t, dir, 16*mib)
	s.checkAll(t, d)
	files, _ := cachedFiles(t, dir)
	for i, file := range append(files, filepath.Join(dir, "usage")) {
		must(t, os.WriteFile(file, make([]byte, i%2*128<<10), 0o600))
	}
	for want, fault := range map[error]*atomic.Bool{errOffline: &s.offline, pull.ErrVerification: &s.corrupt} {
		fault.Store(true)
		if err := d.Read(t.Context(), make([]byte, 512), 0); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
		fault.Store(false)
	}
	s.checkAll(t, d)
	s.offline.Store(true)
	s.checkAll(t, d) // the cache was repaired
	s.offline.Store(false)

	must(t, os.RemoveAll(dir))
	must(t, os.MkdirAll(filepath.Join(dir, "chunk.tmp"), 0o700)) // every write fails, as on a full file system
	s.checkAll(t, d)
	if d.Fill(t.Context()) == nil {
		t.Error("Fill succeeded with an unwritable cache")
	}
	s.truncated = true
	if _, err := Open(t.Context(), s, Options{Root: s.root, CacheDir: dir, CacheSize: mib}); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("truncated manifest: %v", err)
	}
}
