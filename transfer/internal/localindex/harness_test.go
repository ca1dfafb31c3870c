package localindex

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"loggia/internal/digest"
	"loggia/testing/harness/seeded"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/pack"
)

var errGone = errors.New("the store has no such segment")

func idOf(n uint64) chunk.ID { return digest.Of(binary.LittleEndian.AppendUint64(nil, n)) }

// rig is an Index whose store is another directory.
type rig struct {
	*Index
	t       *testing.T
	r       *rand.Rand
	store   string
	plain   map[digest.Digest]*index.Segment // read from the store
	fetches atomic.Int64
}

func newRig(t *testing.T) *rig {
	g := &rig{t: t, r: seeded.Rand(t), store: t.TempDir(), plain: map[digest.Digest]*index.Segment{}}
	g.start(t.TempDir())
	return g
}

// start replaces the index with that of a new process.
func (g *rig) start(dir string) {
	g.Index = New(dir, NewShared(nil, 0, false), g.download)
	g.shared.maxOpen = 4
	g.policy = policy{smallChunks: 40, maxLarge: 2, maxSmall: 4, maxBacklog: 12, batchEntries: 300}
}

func (g *rig) download(_ context.Context, ref Ref) error {
	g.fetches.Add(1)
	b, err := os.ReadFile(filepath.Join(g.store, ref.ID.String()))
	if err != nil {
		return errGone
	}
	f, err := os.CreateTemp(g.dir, ".fetch-")
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	return errors.Join(err, f.Close(), os.Rename(f.Name(), g.Path(ref.ID)))
}

func (g *rig) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

// write returns a segment file with packs of 10 chunks, whose numbers come from next.
func (g *rig) write(dir string, packs int, next func() uint64) index.File {
	w := index.NewWriter(dir, 0)
	for range packs {
		d := &pack.Directory{Kind: pack.Data}
		for i := range 2 {
			f := pack.Frame{ID: idOf(g.r.Uint64()), Offset: int64(i) * 100, Stored: 100, Plain: 5}
			for range 5 {
				f.Chunks = append(f.Chunks, chunk.Ref{ID: idOf(next()), Length: 1})
			}
			d.Frames = append(d.Frames, f)
		}
		g.must(w.Add(index.Pack{Kind: pack.Data, Epoch: g.r.Uint64N(4), ID: d.ID(), Size: d.Size()}, d))
	}
	files, err := w.Finish()
	g.must(err)
	return files[0]
}

// publish adds a segment to the store.
func (g *rig) publish(packs int, next func() uint64) Ref {
	f := g.write(g.store, packs, next)
	b, err := os.ReadFile(f.Path)
	g.must(err)
	s, err := index.Open(bytes.NewReader(b), f.Size)
	g.must(err)
	g.plain[f.ID] = s
	return Ref{Epoch: 1, ID: f.ID, Size: f.Size, Chunks: int64(f.Chunks)}
}

// publishDistinct adds n segments of 50 chunks. Segment i has the chunks from 50*i on.
func (g *rig) publishDistinct(n int) (refs []Ref) {
	var chunks uint64
	for range n {
		refs = append(refs, g.publish(5, func() uint64 { chunks++; return chunks - 1 }))
	}
	return refs
}

func (g *rig) open(refs []Ref) *List {
	g.t.Helper()
	l := g.List(refs)
	g.t.Cleanup(l.Close)
	g.must(l.Load(g.t.Context(), g.download, false))
	return l
}

// settle waits until the table has what the list requests.
func (g *rig) settle(l *List) {
	for l.currentPlan(); g.builderStopped() != nil; l.currentPlan() {
		if stopped := g.builderStopped(); stopped != nil {
			<-stopped
		}
	}
}

func (g *rig) runFiles() []string {
	names, _ := filepath.Glob(filepath.Join(g.dir, runsDir, "*"+runSuffix))
	return names
}

// compare asserts that a list finds a chunk in the first segment that has it.
func (g *rig) compare(l *List, id chunk.ID, bad func(index.Pack) bool) {
	g.t.Helper()
	loc, at, ok, err := l.Find(id, bad)
	if err != nil {
		g.t.Errorf("chunk %s: %v", id.Short(), err)
		return
	}
	for i, ref := range l.refs {
		if _, has, _ := g.plain[ref.ID].LookupWithout(id, bad); !has {
			continue
		}
		listed := false
		_ = g.plain[ref.ID].Records(id, func(_ int, p index.Pack) { listed = listed || p == loc.In() })
		if !ok || at != i || !listed || bad != nil && bad(loc.In()) {
			g.t.Errorf("chunk %s: found %v in segment %d, pack %v; want segment %d", id.Short(), ok, at, loc.In(), i)
		}
		return
	}
	if ok {
		g.t.Errorf("chunk %s was found in segment %d, which does not have it", id.Short(), at)
	}
}

// flipBit corrupts a file in the way that a disk would: its time of modification stays.
func (g *rig) flipBit(path string) {
	info, statErr := os.Stat(path)
	b, err := os.ReadFile(path)
	f, openErr := os.OpenFile(path, os.O_WRONLY, 0)
	if errors.Join(statErr, err, openErr) != nil || len(b) == 0 {
		return // the builder has replaced it
	}
	at := g.r.IntN(len(b))
	_, err = f.WriteAt([]byte{b[at] ^ 1}, int64(at))
	g.must(errors.Join(err, f.Close()))
	_ = os.Chtimes(path, info.ModTime(), info.ModTime())
}
