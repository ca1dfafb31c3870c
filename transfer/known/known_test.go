package known

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"loggia/diskformat"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
)

// image is a file, and the manifest of some chunks that it might hold.
type image struct {
	path string
	root manifest.Root
	at   map[chunk.ID]int64
}

func newImage(t *testing.T, r *Recorder, seed uint64) image {
	t.Helper()
	rnd := rand.New(rand.NewPCG(seed, 1))
	i := image{path: filepath.Join(t.TempDir(), "disk.raw"), at: map[chunk.ID]int64{}}
	if err := os.WriteFile(i.path, bytes.Repeat([]byte{byte(seed)}, 4096), 0o600); err != nil {
		t.Fatal(err)
	}
	params := chunk.DefaultParams()
	span := int64(params.Span)
	b, err := manifest.NewBuilder(params, 3*span, r.Put)
	if err != nil {
		t.Fatal(err)
	}
	for n := range int64(3) {
		var leaf manifest.Leaf
		at := n * span
		for left := span; left > 0; {
			ref := chunk.Ref{Length: uint32(min(left, int64(params.Max)))}
			for k := range ref.ID {
				ref.ID[k] = byte(rnd.Uint32())
			}
			leaf.AddChunk(ref)
			i.at[ref.ID] = at
			at, left = at+int64(ref.Length), left-int64(ref.Length)
		}
		if _, err := b.AddLeaf(t.Context(), n, &leaf); err != nil {
			t.Fatal(err)
		}
	}
	if i.root, err = b.Finish(t.Context()); err != nil {
		t.Fatal(err)
	}
	return i
}

func stamp(t *testing.T, path string) diskformat.Stamp {
	t.Helper()
	g, err := diskformat.Watch(path)
	if err != nil {
		t.Fatal(err)
	}
	return g.Stamp()
}

// chunks returns the offset of each chunk in a manifest.
func chunks(t *testing.T, m *Manifest) map[chunk.ID]int64 {
	t.Helper()
	got := map[chunk.ID]int64{}
	if err := m.Chunks(t.Context(), func(ref chunk.Ref, at int64) error {
		got[ref.ID] = at
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return got
}

func TestKeep(t *testing.T) {
	d, r := Folder(filepath.Join(t.TempDir(), "disks")), NewRecorder()
	i := newImage(t, r, 1)
	if _, err := d.Open(stamp(t, i.path)); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("known before it is kept: %v", err)
	}
	if err := r.Keep(t.Context(), d, stamp(t, i.path), i.root.ID()); err != nil {
		t.Fatal(err)
	}
	moved := filepath.Join(t.TempDir(), "moved.raw")
	if err := os.Rename(i.path, moved); err != nil {
		t.Fatal(err)
	}
	m, err := d.Open(stamp(t, moved))
	if err != nil {
		t.Fatal(err)
	}
	got := chunks(t, m)
	for id, at := range i.at {
		if got[id] != at {
			t.Fatalf("chunk %s at %d, is at %d", id.Short(), got[id], at)
		}
	}
	if len(got) != len(i.at) {
		t.Errorf("%d chunks, want %d", len(got), len(i.at))
	}
	if err := os.Chtimes(moved, time.Time{}, time.Now().Add(time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := d.Open(stamp(t, moved)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("known after it was changed: %v", err)
	}
}

// An incomplete or oversized manifest is not cached.
func TestKeepNothing(t *testing.T) {
	d := Folder(t.TempDir())
	whole, part, overflow, crowded := NewRecorder(), NewRecorder(), NewRecorder(), NewRecorder()
	i := newImage(t, whole, 1)
	n := 0
	err := whole.each(func(id chunk.ID, node []byte) error {
		if n++; n == 2 {
			return nil
		}
		return part.Put(t.Context(), id, node)
	})
	if err != nil {
		t.Fatal(err)
	}
	overflow.records.spilled = maxManifest - 10<<10
	newImage(t, overflow, 1)
	for k := range maxNodes {
		_ = crowded.Put(t.Context(), chunk.ID{byte(k), byte(k >> 8)}, []byte{1})
	}
	newImage(t, crowded, 1)
	for name, r := range map[string]*Recorder{"incomplete": part, "too large": overflow, "too many nodes": crowded} {
		if err := r.Keep(t.Context(), d, stamp(t, i.path), i.root.ID()); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := d.Open(stamp(t, i.path)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: kept, %v", name, err)
		}
	}
}

// each calls fn for each recorded node.
func (r *Recorder) each(fn func(chunk.ID, []byte) error) error {
	m := Manifest{file: &r.records, nodes: r.nodes}
	for id := range m.nodes {
		b, err := m.Node(context.Background(), id)
		if err := errors.Join(err, fn(id, b)); err != nil {
			return err
		}
	}
	return nil
}

// pad records n nodes of the maximum size that belong to no manifest.
func pad(t *testing.T, r *Recorder, tag, n byte) {
	node := make([]byte, manifest.MaxNode)
	for k := range n {
		_ = r.Put(t.Context(), chunk.ID{tag, k}, node)
		if len(r.records.tail) > recorderMemory {
			t.Fatalf("%d bytes in memory", len(r.records.tail))
		}
	}
}

// A large manifest is cached without being held in memory.
func TestLargeManifest(t *testing.T) {
	d, r := Folder(t.TempDir()), NewRecorder()
	pad(t, r, 1, 5)
	spilled := newImage(t, r, 1)
	pad(t, r, 2, 32)
	for _, i := range []image{spilled, newImage(t, r, 2)} {
		s := stamp(t, i.path)
		if err := r.Keep(t.Context(), d, s, i.root.ID()); err != nil {
			t.Fatal(err)
		}
		m, err := d.Open(s)
		if err != nil {
			t.Fatal(err)
		}
		if !maps.Equal(chunks(t, m), i.at) {
			t.Error("the chunks differ from those recorded")
		}
		if err := os.Remove(d.path(s)); err != nil {
			t.Fatal(err)
		}
		if err := m.Chunks(t.Context(), func(chunk.Ref, int64) error { return nil }); !errors.Is(err, ErrDamaged) {
			t.Errorf("after the file was removed: %v", err)
		}
	}
}

// Without a temporary directory, small manifests are still cached.
func TestNoTemporaryDirectory(t *testing.T) {
	d := Folder(t.TempDir())
	for padding, want := range map[byte]error{0: nil, 5: fs.ErrNotExist} {
		r := NewRecorder()
		i := newImage(t, r, 1)
		for _, name := range []string{"TMPDIR", "TMP"} {
			t.Setenv(name, filepath.Join(string(d), "missing"))
		}
		pad(t, r, 1, padding)
		if err := r.Keep(t.Context(), d, stamp(t, i.path), i.root.ID()); err != nil {
			t.Fatal(err)
		}
		if _, err := d.Open(stamp(t, i.path)); !errors.Is(err, want) {
			t.Errorf("%d MiB: got %v, want %v", padding, err, want)
		}
	}
}

func TestTrim(t *testing.T) {
	d := Folder(t.TempDir())
	var all []diskformat.Stamp
	for k := range uint64(maxFiles + 3) {
		r := NewRecorder()
		i := newImage(t, r, k)
		s := stamp(t, i.path)
		if err := r.Keep(t.Context(), d, s, i.root.ID()); err != nil {
			t.Fatal(err)
		}
		old := time.Now().Add(time.Duration(k)*time.Second - time.Hour)
		if err := os.Chtimes(d.path(s), old, old); err != nil {
			t.Fatal(err)
		}
		if all = append(all, s); k == maxFiles-1 {
			if _, err := d.Open(all[0]); err != nil { // opening it makes it the most recently used
				t.Fatal(err)
			}
		}
	}
	for k, want := range map[int]bool{0: true, 1: false, 2: false, 3: false, 4: true, maxFiles + 2: true} {
		if _, err := d.Open(all[k]); (err == nil) != want {
			t.Errorf("image %d: %v", k, err)
		}
	}
}

func FuzzParse(f *testing.F) {
	node := appendRecord([]byte(magic), chunk.ID{1}, []byte("node"))
	f.Add(appendRecord(node, chunk.ID{2}, nil))
	f.Add(node)
	f.Add([]byte(magic))
	f.Add([]byte("loggia known 2\n"))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, b []byte) {
		m, err := parse(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			if !errors.Is(err, ErrDamaged) {
				t.Errorf("got %v", err)
			}
			return
		}
		n := 0
		for _, node := range m.nodes {
			n += node.length
		}
		if n > len(b) {
			t.Errorf("%d bytes of nodes out of %d", n, len(b))
		}
		_ = m.Chunks(context.Background(), func(chunk.Ref, int64) error { return nil }) // must terminate for any input
	})
}
