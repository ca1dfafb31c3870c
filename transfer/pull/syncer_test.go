package pull

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sync/errgroup"

	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/serve/servetest"
)

// newFile returns a puller with an empty output of the given size.
func newFile(t *testing.T, size int64) *puller {
	t.Helper()
	out, err := openOutput(filepath.Join(t.TempDir(), "disk.raw"), "", chunk.ID{1}, size, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	p := &puller{out: out, done: idset.New(t.TempDir(), idsInMemory)}
	t.Cleanup(func() {
		p.done.Close()
		out.file.Close()
	})
	return p
}

// Concurrent writes of more than syncInterval bytes trigger a background sync.
func TestBackgroundSync(t *testing.T) {
	r := servetest.Random(t)
	want := make([]byte, 3*syncInterval+777)
	for i := 0; i < len(want); i += 512 {
		want[i] = byte(r.Uint32())
	}
	p := newFile(t, int64(len(want)))
	var g errgroup.Group
	const piece = 1 << 20
	for worker := range 4 {
		g.Go(func() error {
			for at := worker * piece; at < len(want); at += 4 * piece {
				if err := p.out.write(want[at:min(len(want), at+piece)], int64(at)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		t.Fatal(err)
	}
	if err := p.out.close(true); err != nil {
		t.Fatal(err)
	}
	if p.out.syncer.fresh >= int64(len(want)) {
		t.Error("nothing was made durable before the end")
	}
	if got, err := os.ReadFile(p.out.name); err != nil || !bytes.Equal(got, want) {
		t.Fatalf("the file has the wrong content; %v", err)
	}
}

// With NoSync, the file is never synced and the pull is still complete.
func TestNoSync(t *testing.T) {
	bad, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	if err := bad.Close(); err != nil { // makes any Sync fail
		t.Fatal(err)
	}
	s := syncer{off: true}
	s.wrote(bad, syncInterval)
	if err := s.end(bad); err != nil {
		t.Error(err)
	}
	g := newRig(t, 2<<20)
	o := g.options()
	o.NoSync = true
	if _, err := Run(t.Context(), newNode(g.g, g.d), o); err != nil {
		t.Fatal(err)
	}
	g.check()
}

// The kernel reports a failed write only to the first Sync, so the syncer must keep that error.
func TestSyncerKeepsFirstError(t *testing.T) {
	p := newFile(t, 1)
	bad, err := os.Open(p.out.file.Name())
	if err != nil {
		t.Fatal(err)
	}
	if err := bad.Close(); err != nil {
		t.Fatal(err)
	}
	var s syncer
	s.wrote(bad, syncInterval)
	if err := s.end(p.out.file); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("the end says %v", err)
	}
	if err := p.out.close(false); err != nil {
		t.Error(err)
	}
}

// After a failed sync, the data is still correct in the page cache, so the next run must not resume from it.
func TestFailedSyncIsNotResumed(t *testing.T) {
	for _, whole := range []bool{false, true} {
		p := newFile(t, 1)
		p.out.syncer.err = syscall.EIO
		if err := p.out.close(whole); !errors.Is(err, syscall.EIO) {
			t.Errorf("the end says %v", err)
		}
		for _, name := range []string{p.out.partial, p.out.name} {
			if _, err := os.Stat(name); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}
