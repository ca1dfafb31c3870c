package pull

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"loggia/diskformat"
	"loggia/transfer/chunk"
	"loggia/transfer/known"
	"loggia/transfer/serve/servetest"
)

type cloneFunc = func(dst *os.File, dstOff int64, src *os.File, srcOff, n int64) error

// setClone replaces the clone operation until the test ends, and returns the previous one.
func setClone(t *testing.T, fn cloneFunc) cloneFunc {
	old := cloneRange
	cloneRange = fn
	t.Cleanup(func() { cloneRange = old })
	return old
}

// cloneVersions are two versions of a disk. The second has small edits, a new hole, a second copy of some data, and
// data that has moved by whole blocks and by 1 byte.
type cloneVersions struct {
	generations
	known *known.Manifest // of the first version
}

const cloneDiskSize = 6<<20 + 512

func newCloneVersions(t *testing.T) cloneVersions {
	g := generations{region: servetest.New(t, servetest.Memory()), old: servetest.Solid(servetest.Random(t), cloneDiskSize)}
	clear(g.old[2<<20 : 2<<20+128<<10])
	g.disk = bytes.Clone(g.old)
	copy(g.disk[700_001:], "an edit")
	copy(g.disk[1_500_001:], "another")
	clear(g.disk[3<<20-70_000 : 3<<20+70_000])
	copy(g.disk[4<<20:], g.old[64<<10:600<<10])
	copy(g.disk[5<<20+1:], g.old[5<<20:5<<20+300_000])
	g.v1 = g.region.Publish(g.old, chunk.DefaultParams())
	g.v2 = g.region.Publish(g.disk, chunk.DefaultParams(), g.v1.Root)
	return cloneVersions{g, remembered(t, g.to(t, g.v1, g.old))}
}

// cloneRig pulls the second version, with the first as the seed.
type cloneRig struct {
	*rig
	o        Options
	seedPath string
}

// rig pulls the seed into a new directory below parent.
func (v cloneVersions) rig(t *testing.T, parent string, seedFormat, format diskformat.Output) *cloneRig {
	t.Helper()
	dir, err := os.MkdirTemp(parent, "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	options := func(g *rig, format diskformat.Output, name string) Options {
		if g.out = filepath.Join(dir, name); format == diskformat.OutputRaw {
			return g.options()
		}
		return g.layout(format)
	}
	first := v.to(t, v.v1, v.old)
	if _, err := Run(t.Context(), newNode(first.g, first.d), options(first, seedFormat, "seed")); err != nil {
		t.Fatal(err)
	}
	seed, err := diskformat.Open(first.out, diskformat.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { seed.Close() })
	g := &cloneRig{rig: v.to(t, v.v2, v.disk), seedPath: first.out}
	g.o = options(g.rig, format, "disk")
	g.o.Seed, g.o.SeedFile, g.o.Known, g.o.SeedDone = seed, diskformat.MapFile(seed), v.known, func() { seed.Close() }
	return g
}

// pull checks the output, and that the bytes shared are within the given percentages of the data.
func (g *cloneRig) pull(minShared, maxShared int64) Progress {
	g.t.Helper()
	p, err := Run(g.t.Context(), newNode(g.g, g.d), g.o)
	if err != nil {
		g.t.Fatal(err)
	}
	g.checkImage(diskformat.Auto)
	if p.Done() != p.Total || p.Shared*100 < minShared*p.Total || p.Shared*100 > maxShared*p.Total {
		g.t.Errorf("%+v, want %d to %d%% shared", p, minShared, maxShared)
	}
	return p
}

// overwriteSeed changes the seed's file in place.
func (g *cloneRig) overwriteSeed(off, n int64) {
	f, err := os.OpenFile(g.seedPath, os.O_WRONLY, 0)
	if err == nil {
		_, err = f.WriteAt(bytes.Repeat([]byte{0xaa}, int(n)), off)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		g.t.Error(err)
	}
}

// aroundClones calls fn in place of every clone but the probe.
func (g *cloneRig) aroundClones(fn func(clone func() error, srcOff, n int64) error) {
	var inner cloneFunc
	inner = setClone(g.t, func(dst *os.File, dstOff int64, src *os.File, srcOff, n int64) error {
		if filepath.Ext(dst.Name()) != ".partial" {
			return inner(dst, dstOff, src, srcOff, n)
		}
		return fn(func() error { return inner(dst, dstOff, src, srcOff, n) }, srcOff, n)
	})
}

// TestCloning runs on any file system, with a clone that copies.
func TestCloning(t *testing.T) {
	old := cloneAlignment
	cloneAlignment = func(string) int64 { return 4096 }
	t.Cleanup(func() { cloneAlignment = old })
	setClone(t, func(dst *os.File, dstOff int64, src *os.File, srcOff, n int64) error {
		if n <= 0 || (dstOff|srcOff|n)%4096 != 0 {
			t.Errorf("unaligned clone of %d bytes from %d to %d", n, srcOff, dstOff)
		}
		_, err := io.CopyN(io.NewOffsetWriter(dst, dstOff), io.NewSectionReader(src, srcOff, n), n)
		return err
	})
	testCloning(t, newCloneVersions(t), t.TempDir())
}

func testCloning(t *testing.T, v cloneVersions, dir string) {
	const raw = diskformat.OutputRaw
	for _, formats := range [][2]diskformat.Output{{raw, raw}, {diskformat.OutputQCOW2, diskformat.OutputQCOW2},
		{diskformat.OutputVHD, diskformat.OutputVHDDynamic}, {diskformat.OutputVHDDynamic, diskformat.OutputVHDX},
		{diskformat.OutputVHDX, diskformat.OutputVHD}} {
		t.Run(string(formats[0]+" to "+formats[1]), func(t *testing.T) {
			g := v.rig(t, dir, formats[0], formats[1])
			if p := g.pull(70, 100); p.Fetched > 2*v.v2.New+1<<20 || p.Seeded-p.Shared < 100_000 {
				t.Errorf("%+v, want few bytes fetched and the unaligned ones written", p)
			}
			g.overwriteSeed(0, cloneDiskSize)
			g.checkImage(diskformat.Auto)
		})
	}
	for name, test := range map[string]func(g *cloneRig){
		"unknown seed": func(g *cloneRig) {
			g.o.Known = nil
			g.pull(70, 100)
		},
		"in place": func(g *cloneRig) {
			g.out, g.o.Out = g.seedPath, g.seedPath
			g.pull(70, 100)
		},
		"stale manifest": func(g *cloneRig) {
			g.overwriteSeed(1<<20-1, 2<<20)
			g.pull(30, 70)
		},
		"truncated seed": func(g *cloneRig) {
			if err := os.Truncate(g.seedPath, 2<<20+300_001); err != nil {
				g.t.Fatal(err)
			}
			g.pull(10, 50)
		},
		// Hashing the seed, whether before or after the clone, would accept the wrong bytes.
		"seed differs only during the clone": func(g *cloneRig) {
			g.aroundClones(func(clone func() error, off, n int64) error {
				g.overwriteSeed(off+n/2, 16)
				return errors.Join(clone(), os.WriteFile(g.seedPath, v.old, 0o600))
			})
			g.pull(30, 100)
		},
		"seed changes after the clone": func(g *cloneRig) {
			g.aroundClones(func(clone func() error, off, n int64) error {
				defer g.overwriteSeed(off, n)
				return clone()
			})
			g.pull(30, 100)
		},
		"clones fail after changing the output": func(g *cloneRig) {
			g.aroundClones(func(clone func() error, off, n int64) error {
				g.overwriteSeed(off, n)
				return errors.Join(clone(), os.WriteFile(g.seedPath, v.old, 0o600), errors.New("failed"))
			})
			if p := g.pull(0, 0); p.Seeded < p.Total/2 {
				g.t.Errorf("%+v, want the seed's chunks written", p)
			}
		},
		"resumes with unverified clones": func(g *cloneRig) {
			ctx, cancel := context.WithCancel(g.t.Context())
			defer cancel()
			var clones atomic.Int64
			g.overwriteSeed(100_000, 16)
			g.aroundClones(func(clone func() error, _, _ int64) error {
				if clones.Add(1) == 1 {
					cancel()
				}
				return clone()
			})
			g.o.Progress = nil
			if _, err := Run(ctx, newNode(g.g, g.d), g.o); !errors.Is(err, context.Canceled) {
				g.t.Fatalf("got %v, want an interrupted pull", err)
			}
			if p := g.pull(50, 100); p.Resumed == 0 {
				g.t.Errorf("%+v, want resumed bytes", p)
			}
		},
		"repacked": func(g *cloneRig) {
			g.o.Repack = func(_ context.Context, from diskformat.Disk, to io.WriterAt) (int64, error) {
				return io.Copy(io.NewOffsetWriter(to, 0), io.NewSectionReader(from, 0, from.Size()))
			}
			g.pull(0, 0)
		},
	} {
		t.Run(name, func(t *testing.T) { test(v.rig(t, dir, raw, raw)) })
	}
}

func TestExtentParts(t *testing.T) {
	ranges := clonedRanges{{10, 20}, {20, 30}, {40, 50}}
	for whole, want := range map[guestRange][]int64{ // the ends of the parts, negative if cloned
		{0, 60}: {10, -20, -30, 40, -50, 60}, {15, 45}: {-20, -30, 40, -45}, {30, 40}: {40}, {41, 42}: {-42},
	} {
		var got []int64
		next := whole.start
		for part, cloned := range ranges.parts(whole.start, whole.end) {
			if part.start != next {
				t.Errorf("%v: part %v, want it to start at %d", whole, part, next)
			}
			if next = part.end; cloned {
				part.end = -part.end
			}
			got = append(got, part.end)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%v: got %v, want %v", whole, got, want)
		}
	}
}
