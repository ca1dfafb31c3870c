package localindex

import (
	"bytes"
	"errors"
	"io"
	"os"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"loggia/transfer/index"
)

func TestFileThatBecomesCorruptInUseIsReplaced(t *testing.T) {
	g := newRig(t)
	refs := g.publishDistinct(5)
	l := g.open(refs)
	g.settle(l)
	l.Close()
	g.start(g.dir)
	l = g.open(refs)
	g.compare(l, idOf(0), nil) // verifies the file

	loc, _, err := g.plain[refs[0].ID].Lookup(idOf(40))
	g.must(err)
	b, err := os.ReadFile(g.Path(refs[0].ID))
	g.must(err)
	at := bytes.Index(b, loc.Pack[:])
	copy(b[at:], bytes.Repeat([]byte{0xff}, 64)) // the record of that pack
	g.must(os.WriteFile(g.Path(refs[0].ID), b, 0o600))

	g.compare(l, idOf(40), nil)
}

// The builder has hashed the intact file, and records that only after a reader has found the damage.
func TestFileThatBecomesCorruptWhileItIsScannedIsReplaced(t *testing.T) {
	g := newRig(t)
	ref := g.publish(1, g.r.Uint64)
	s := g.open([]Ref{ref}).segments[0]
	want, err := os.ReadFile(g.Path(ref.ID))
	g.must(err)
	f, err := os.Open(g.Path(ref.ID))
	g.must(err)
	defer f.Close()
	info, err := f.Stat()
	g.must(err)

	got, read := make([]byte, len(want)), make(chan error)
	s.verifying.Lock()
	g.must(s.verify(f, info, func(r io.Reader) error {
		hashed := index.Verify(r, s.id)
		g.flipBit(f.Name())
		go func() {
			_, err := s.ReadAt(got, 0)
			read <- err
		}()
		for !readWaitsForLock() {
			runtime.Gosched()
		}
		return hashed
	}))
	s.verifying.Unlock()
	if err := <-read; err != nil || !bytes.Equal(got, want) {
		t.Errorf("the read failed or returned other bytes: %v", err)
	}
}

// readWaitsForLock reads the goroutines' stacks, because synctest does not wait for a mutex.
func readWaitsForLock() bool {
	stacks := make([]byte, 1<<20)
	for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		if strings.Contains(stack, "[sync.Mutex.Lock") && strings.Contains(stack, "(*segment).ReadAt") {
			return true
		}
	}
	return false
}

func TestReadReturnsOnlyVerifiedBytes(t *testing.T) {
	g := newRig(t)
	ref := g.publish(600, g.r.Uint64) // more than one read buffer
	s := g.open([]Ref{ref}).segments[0]
	want, err := os.ReadFile(g.Path(ref.ID))
	g.must(err)
	for round := range int64(10) {
		g.flipBit(g.Path(ref.ID))
		got := make([]byte, len(want)+1)
		cut := g.r.IntN(len(want))
		_, err := s.ReadAt(got[:cut], 0)
		g.must(err)
		n, err := s.ReadAt(got[cut:], int64(cut))
		if err != io.EOF || !bytes.Equal(got[:cut+n], want) || g.fetches.Load() != round+2 {
			t.Fatalf("round %d: %d bytes after %d downloads, %v", round, cut+n, g.fetches.Load(), err)
		}
	}
}

// The store does not have a new segment yet, so the error must blame neither the store nor its data.
func TestChangedNewSegmentIsRefused(t *testing.T) {
	for _, readBefore := range []bool{false, true} {
		g := newRig(t)
		f := g.write(t.TempDir(), 1, g.r.Uint64)
		l, err := g.Add(1, []index.File{f})
		g.must(err)
		defer l.Close()
		if readBefore {
			_, err := l.Segment(0)
			g.must(err)
		}
		g.flipBit(g.Path(f.ID))
		_, err = l.segments[0].ReadAt(make([]byte, f.Size), 0)
		if !errors.Is(err, ErrUnavailable) || errors.Is(err, index.ErrDamaged) || !l.Stale() || g.fetches.Load() > 0 {
			t.Errorf("read before: %v; %v after %d downloads", readBefore, err, g.fetches.Load())
		}
	}
}

func TestClosedListRefusesReads(t *testing.T) {
	g := newRig(t)
	l := g.open(g.publishDistinct(1))
	l.Close()
	if _, _, _, err := l.Find(idOf(1), nil); !errors.Is(err, os.ErrClosed) {
		t.Errorf("got %v", err)
	}
}

func TestFailedDownloadIsRepeatedAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t)
		l := g.List([]Ref{{ID: idOf(1)}})
		defer l.Close()
		for _, want := range []int64{1, 1, 2} {
			if _, err := l.Segment(0); !errors.Is(err, ErrUnavailable) || g.fetches.Load() != want {
				t.Errorf("%v after %d downloads, want %d", err, g.fetches.Load(), want)
			}
			<-time.After(replacePause / 2)
		}
	})
}
