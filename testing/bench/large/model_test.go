package main

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"loggia/diskformat"
	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/index"
	"loggia/transfer/intake"
	"loggia/transfer/manifest"
	"loggia/transfer/pack"
	"loggia/transfer/serve/servetest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ingest commits a model in a region, and returns its root and the number of its new data packs.
func ingest(t *testing.T, g *servetest.Region, m model, bases ...chunk.ID) (root chunk.ID, packs int) {
	t.Helper()
	g.Epoch++
	s, err := intake.Open(t.Context(), intake.Config{Repository: g.Repo, View: g.View(), Epoch: g.Epoch, Length: m.size(),
		Bases: bases, Pool: g.Packs, Scratch: g.Scratch, Decoder: g.Decoder, TempDir: t.TempDir()})
	must(t, err)
	defer s.Close()
	root, err = m.send(t.Context(), func(ctx context.Context, batch []byte) error { return s.Batch(ctx, 0, bytes.NewReader(batch)) })
	must(t, err)
	result, err := s.Commit(t.Context(), root)
	must(t, err)
	g.Live = append(result.Index.Own, g.Live...)

	must(t, g.View().Packs(func(_ int, p index.Pack, _ *pack.Directory) error {
		if p.Kind == pack.Data && p.Epoch == g.Epoch {
			packs++
		}
		return nil
	}))
	return root, packs
}

// chunksOf returns the chunks in a model's manifest, after it has checked them against the model's bytes.
func chunksOf(t *testing.T, g *servetest.Region, m model, id chunk.ID) map[chunk.ID]bool {
	t.Helper()
	view := g.View()
	root, err := manifest.Open(t.Context(), view, id)
	must(t, err)
	chunks := map[chunk.ID]bool{}
	data := make([]byte, spanData)
	must(t, manifest.Walk(t.Context(), view, root, func(span int64, leaf *manifest.Leaf) error {
		m.fillSpan(data, span)
		rest := data
		for _, e := range leaf.Entries[:len(leaf.Entries)-1] {
			if digest.Of(rest[:e.Length]) != e.ID {
				t.Fatalf("span %d: the chunk at %d is not that of the model", span, spanData-len(rest))
			}
			chunks[e.ID] = true
			rest = rest[e.Length:]
		}
		return nil
	}))
	return chunks
}

func TestModelHasTheCountsOfARealDisk(t *testing.T) {
	g := servetest.New(t, servetest.Memory())
	m := model{seed: 1, spans: 2}
	root, packs := ingest(t, g, m)
	chunks := chunksOf(t, g, m, root)
	if average := m.size() / int64(len(chunks)); average < 23_000 || average > 25_000 {
		t.Errorf("a distinct chunk stands for %d bytes, want about 24,000", average)
	}
	if packs != 5 {
		t.Errorf("%d packs, want 5: 128 MiB compress to 38 MiB, and a pack has 8", packs)
	}

	newChunks := func(m model, bases ...chunk.ID) (n int) {
		root, _ := ingest(t, g, m, bases...)
		for id := range chunksOf(t, g, m, root) {
			if !chunks[id] {
				n++
			}
		}
		return n
	}
	if n := newChunks(model{seed: 2, spans: 1}); n != len(chunks)/2 {
		t.Errorf("a model with another seed has %d new chunks, want all %d", n, len(chunks)/2)
	}
	if n := newChunks(model{seed: 3, base: 1, spans: 2}, root); n < len(chunks)*5/100 || n > len(chunks)*7/100 {
		t.Errorf("%d of a rebuild's %d chunks are new, want about 6%%", n, len(chunks))
	}
}

func TestCompareFindsAnyWrongByte(t *testing.T) {
	m := model{seed: 1, spans: 2}
	for name, at := range map[string]int64{"nowhere": -1, "data": spanBytes + 5, "hole": 3 * spanData, "last hole": m.size() - 1, "end": m.size()} {
		path := filepath.Join(t.TempDir(), "disk")
		f, err := os.Create(path)
		must(t, err)
		must(t, f.Truncate(m.size()))
		data := make([]byte, spanData)
		for span := range m.spans {
			m.fillSpan(data, span)
			_, err = f.WriteAt(data, span*spanBytes)
			must(t, err)
		}
		if at >= 0 {
			_, err = f.WriteAt([]byte{1}, at)
			must(t, err)
		}
		must(t, f.Close())

		disk, err := diskformat.OpenBlob(path)
		must(t, err)
		if err := m.compare(disk); (err != nil) != (at >= 0) {
			t.Errorf("wrong byte: %s; the comparison returns %v", name, err)
		}
		must(t, disk.Close())
	}
}

func TestSkeletonHasTheShapeOfAModel(t *testing.T) {
	g := servetest.New(t, servetest.Memory())
	m := model{seed: 1, spans: 2}
	writer := &skeleton{objects: t.TempDir(), keys: g.Repo.Keys, epoch: 1}
	written, err := writer.write(t.Context(), m)
	must(t, err)
	must(t, fs.WalkDir(os.DirFS(writer.objects), ".", func(key string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		object, err := os.ReadFile(writer.path(key))
		if err != nil {
			return err
		}
		return g.Store.Put(t.Context(), key, object)
	}))
	g.Live = written.segments

	packs, err := g.View().PacksOf(t.Context(), written.root.ID(), written.table.ID())
	must(t, err)
	for _, p := range packs {
		info, err := g.Store.Stat(t.Context(), g.Repo.Keys.Pack(p.Kind, p.Epoch, p.ID))
		if err != nil || info.Size != p.Size {
			t.Errorf("pack %v has %d bytes: %v", p, info.Size, err)
		}
	}
	if want := m.spans * spanFrames * frameChunks; len(packs) != 5+1 || written.root.Chunks != want {
		t.Errorf("%d packs and %d chunks, want 5 data packs, one of nodes, and %d chunks", len(packs), written.root.Chunks, want)
	}
}
