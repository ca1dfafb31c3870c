package repository

import (
	"bytes"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"loggia/transfer/buffer"
	"loggia/transfer/frame"
	"loggia/transfer/pack"
)

// A Writer keeps the directories of its durable packs. Neither they nor reordering may keep a pack's buffer.
func TestDurablePacksReleaseTheirMemory(t *testing.T) {
	for _, lanes := range [][]uint64{{0, 1}, {1, 0}} {
		g := newRig(t)
		w, frames := g.writer(t, 1, nil), g.frames(t, 2, 1, 100)
		for i, m := range frames {
			if err := w.Add(t.Context(), pack.Data, lanes[i], m.stored, m.id, uint32(len(m.plain)), m.refs); err != nil {
				t.Fatal(err)
			}
		}
		memory := weak.Make(&w.filling[stream{kind: pack.Data}].buf.Bytes()[0])
		if err := w.Flush(t.Context()); err != nil {
			t.Fatal(err)
		}
		for collections := 0; memory.Value() != nil; collections++ {
			if collections == 1000 {
				t.Fatalf("lanes %v: the buffer is still reachable", lanes)
			}
			runtime.GC()
		}
		assertContains(t, w, frames)
	}
}

func TestFrameCacheCountsWholeBuffers(t *testing.T) {
	g := newRig(t)
	w, frames := g.writer(t, 1, nil), g.frames(t, 8, 1, 100)
	for i := range frames {
		m := &frames[i]
		m.stored, _, _ = frame.Encode(nil, append(m.plain, make([]byte, 4096)...), g.enc) // so that it is compressed
		m.refs[0].Length += 4096
		m.plain, m.id = append(m.plain, make([]byte, 4096)...), frame.ID(m.stored)
		m.add(t, w, pack.Data)
	}
	segments, err := w.Segment(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	reader := ChunkReader{View: open(t, g.repo, segments), Frames: NewNodeCache(3 * frame.DefaultTarget)}
	for _, m := range frames {
		got := make([]byte, len(m.plain))
		if err := reader.ReadChunks(t.Context(), m.refs, got); err != nil || !bytes.Equal(got, m.plain) {
			t.Fatalf("wrong bytes; error: %v", err)
		}
	}
	if n := reader.Frames.recent.Len(); n > 3 {
		t.Errorf("the cache keeps %d buffers, but has room for 3", n)
	}
}

// A Writer on a slow link is never idle, and would keep its buffer until the pack is full.
func TestSlowWriterLeavesMemoryToOthers(t *testing.T) {
	for name, c := range map[string]struct {
		options WriterOptions
		packs   int64 // uploaded before they were full
	}{"it yields": {WriterOptions{Yield: true}, 1}, "it prefers spare memory": {WriterOptions{PreferSpare: true}, 0}} {
		synctest.Test(t, func(t *testing.T) {
			g := newRig(t)
			pool := buffer.NewSpare(dataBuffer).NewPool(dataBuffer)
			c.options.Epoch, c.options.Pool = 1, pool
			w, err := g.repo.NewWriter(t.Context(), c.options)
			if err != nil {
				t.Fatal(err)
			}
			defer w.Close()
			var served atomic.Bool
			time.AfterFunc(7*time.Second, func() {
				b, err := pool.Get(t.Context(), dataBuffer)
				served.Store(err == nil)
				b.Release()
			})
			for _, m := range g.frames(t, 10, 1, 100) {
				m.add(t, w, pack.Data)
				time.Sleep(time.Second)
			}
			if !served.Load() || w.Stats().Packs != c.packs {
				t.Errorf("%s: another caller was served: %v, after %d packs", name, served.Load(), w.Stats().Packs)
			}
		})
	}
}
