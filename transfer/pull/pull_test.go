package pull

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"loggia/diskformat"
	"loggia/internal/inflight"
	"loggia/testing/harness/scale"
	"loggia/transfer/chunk"
	"loggia/transfer/serve/servetest"
)

func TestSeed(t *testing.T) {
	both := newGenerations(t)
	for name, seed := range map[string]servetest.Disk{"older": both.old, "same": both.disk, "shorter": both.old[:len(both.old)/4+77], "other": make(servetest.Disk, 1<<20)} {
		t.Run(name, func(t *testing.T) {
			g := both.to(t, both.v2, both.disk)
			o := g.options()
			o.Seed = seed
			p, err := Run(t.Context(), newNode(g.g, g.d), o)
			if err != nil {
				t.Fatal(err)
			}
			g.check()
			if p.Done() != p.Total {
				t.Errorf("%+v", p)
			}
			if name == "older" && p.Wire > both.v2.New+both.v2.New/4+1<<20 || name == "same" && p.Wire > 0 {
				t.Errorf("%d bytes fetched, %d are new", p.Wire, both.v2.New)
			}
		})
	}
}

// changing is a seed that is written to while it is read.
type changing struct {
	servetest.Disk
	r func(b []byte)
}

func (c changing) ReadAt(b []byte, off int64) (int, error) {
	n, err := c.Disk.ReadAt(b, off)
	c.r(b[:n])
	return n, err
}

func TestSeedThatChangesMeanwhile(t *testing.T) {
	g := scaledRig(t, 4<<20, 16<<20)
	o := g.options()
	o.Seed = changing{g.disk, func(b []byte) { b[len(b)/2] ^= 1 }}
	if _, err := Run(t.Context(), newNode(g.g, g.d), o); err != nil {
		t.Fatal(err)
	}
	g.check()
	broken := errors.New("the seed's disk fails")
	o.Seed = unreadable{g.disk, broken}
	if _, err := Run(t.Context(), newNode(g.g, g.d), o); !errors.Is(err, broken) {
		t.Errorf("got %v", err)
	}
}

type unreadable struct {
	servetest.Disk
	err error
}

func (u unreadable) ReadAt([]byte, int64) (int, error) { return 0, u.err }

func TestResume(t *testing.T) {
	g := scaledRig(t, 12<<20, 48<<20)
	broke := errors.New("killed")
	n := newNode(g.g, g.d)
	n.alter = func(i int, stored []byte, refs []chunk.Ref, pass func([]byte, []chunk.Ref) error) error {
		if i > scale.Of(8, 20) {
			return broke
		}
		return pass(stored, refs)
	}
	first, err := Run(t.Context(), n, g.options())
	if !errors.Is(err, broke) || errors.Is(err, ErrVerification) {
		t.Fatal(err)
	}
	// The contents of the unfinished file are not trusted.
	partial := g.unfinished(1)[0]
	f, err := os.OpenFile(partial, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	junk := bytes.Repeat([]byte{0xee}, 64<<10)
	for at := int64(0); at < int64(len(g.disk)); at += 1 << 20 {
		if _, err := f.WriteAt(junk, at); err != nil {
			t.Fatal(err)
		}
	}
	f.Truncate(int64(len(g.disk)) + 5)
	f.Close()
	n.alter = nil
	p, err := Run(t.Context(), n, g.options())
	if err != nil {
		t.Fatal(err)
	}
	g.check()
	if p.Done() != p.Total || p.Resumed == 0 || p.Fetched+p.Resumed/2 > p.Total {
		t.Errorf("first %+v, then %+v", first, p)
	}
}

func TestHoleDisk(t *testing.T) {
	g := &rig{t: t, g: servetest.New(t, servetest.Memory()), disk: make(servetest.Disk, 3<<20), out: filepath.Join(t.TempDir(), "d")}
	g.d = g.g.Publish(g.disk, servetest.Params())
	if _, err := Run(t.Context(), newNode(g.g, g.d), g.options()); err != nil {
		t.Fatal(err)
	}
	g.check()
}

func TestCorruptSourceIsRejected(t *testing.T) {
	flip := func(b []byte) []byte {
		b = bytes.Clone(b)
		b[len(b)-3] ^= 1
		return b
	}
	type pass = func([]byte, []chunk.Ref) error
	frames := map[string]func(stored []byte, refs []chunk.Ref, p pass) error{
		"damaged frame":     func(stored []byte, refs []chunk.Ref, p pass) error { return p(flip(stored), refs) },
		"no frame":          func(_ []byte, refs []chunk.Ref, p pass) error { return p(make([]byte, 100), refs) },
		"frame is left out": func([]byte, []chunk.Ref, pass) error { return nil },
		"other length": func(stored []byte, refs []chunk.Ref, p pass) error {
			refs = append([]chunk.Ref(nil), refs...)
			refs[0].Length--
			return p(stored, refs)
		},
		"other order": func(stored []byte, refs []chunk.Ref, p pass) error {
			return p(stored, append(append([]chunk.Ref(nil), refs[1:]...), refs[0], refs[0]))
		},
	}
	g := scaledRig(t, 6<<20, 24<<20)
	for name, f := range frames {
		t.Run(name, func(t *testing.T) {
			g := g.sub(t) // a resumed pull might not reach the corrupt frames
			n := newNode(g.g, g.d)
			n.alter = func(i int, stored []byte, refs []chunk.Ref, p func([]byte, []chunk.Ref) error) error {
				if i < 5 {
					return p(stored, refs)
				}
				return f(stored, refs, p)
			}
			refused(t, g, n)
		})
	}
	trees := map[string]func(list) list{
		"tree ends early":   func(l list) list { return l[:len(l)-1] },
		"tree is empty":     func(list) list { return nil },
		"damaged root":      func(l list) list { l[0] = flip(l[0]); return l },
		"damaged leaf":      func(l list) list { l[len(l)/2] = flip(l[len(l)/2]); return l },
		"leaves exchanged":  func(l list) list { l[2], l[3] = l[3], l[2]; return l },
		"one node too many": func(l list) list { return append(l, l[0]) },
	}
	for name, f := range trees {
		for _, seed := range []SeedSource{nil, g.disk} {
			t.Run(fmt.Sprint(name, seed != nil), func(t *testing.T) {
				n := newNode(g.g, g.d)
				n.tree = f
				refused(t, g, n, seed)
			})
		}
	}
}

// After corrupt data, the pull repeats the request with checked set.
func TestCorruptDataIsRetriedChecked(t *testing.T) {
	g := scaledRig(t, 6<<20, 24<<20)
	n := newNode(g.g, g.d)
	n.unsound = true
	if _, err := Run(t.Context(), n, g.options()); err != nil {
		t.Fatal(err)
	}
	g.check()
}

// refused asserts that a pull fails and leaves the existing output unchanged.
func refused(t *testing.T, g *rig, n *node, seed ...SeedSource) {
	t.Helper()
	if err := os.WriteFile(g.out, []byte("before"), 0o644); err != nil {
		t.Fatal(err)
	}
	o := g.options()
	o.TempDir = t.TempDir()
	if len(seed) > 0 {
		o.Seed = seed[0]
	}
	if _, err := Run(t.Context(), n, o); !errors.Is(err, ErrVerification) {
		t.Errorf("got %v, want ErrVerification", err)
	}
	if b, err := os.ReadFile(g.out); string(b) != "before" {
		t.Errorf("the output holds %d bytes; %v", len(b), err)
	}
}

func TestEndlessResponse(t *testing.T) {
	g := newRig(t, 4<<20)
	n := newNode(g.g, g.d)
	n.alter = func(_ int, stored []byte, _ []chunk.Ref, p func([]byte, []chunk.Ref) error) error {
		for {
			if err := p(stored, []chunk.Ref{{ID: chunk.ID{1}, Length: 5}}); err != nil {
				return err
			}
		}
	}
	if _, err := Run(t.Context(), n, g.options()); !errors.Is(err, errUnexpectedData) {
		t.Errorf("got %v", err)
	}
}

// hanging is a manifest stream that stalls.
type hanging struct {
	list
	ctx context.Context
}

func (h *hanging) Next() ([]byte, error) {
	if len(h.list) > 1 {
		return h.list.Next()
	}
	<-h.ctx.Done()
	return nil, h.ctx.Err()
}

type hangingNode struct{ *node }

func (n hangingNode) Tree(ctx context.Context) (NodeReader, error) {
	t, err := n.node.Tree(ctx)
	if err != nil {
		return nil, err
	}
	return &hanging{*t.(*list), ctx}, nil
}

// A failure stops the other stages, including those that are blocked on the source.
func TestFailureAbortsManifestStream(t *testing.T) {
	g := newRig(t, 24<<20)
	broke := errors.New("connection broke")
	n := newNode(g.g, g.d)
	n.alter = func(int, []byte, []chunk.Ref, func([]byte, []chunk.Ref) error) error { return broke }
	if _, err := Run(t.Context(), hangingNode{n}, g.options()); !errors.Is(err, broke) {
		t.Errorf("got %v", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	n.alter = func(i int, stored []byte, refs []chunk.Ref, pass func([]byte, []chunk.Ref) error) error {
		cancel()
		return pass(stored, refs)
	}
	if _, err := Run(ctx, n, g.options()); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

func TestUnusableOutputs(t *testing.T) {
	g := newRig(t, 2<<20)
	dir := filepath.Dir(g.out)
	for name, out := range map[string]string{"folder": dir, "character device": os.DevNull, "no folder": filepath.Join(dir, "no", "x")} {
		o := g.options()
		o.Out = out
		if _, err := Run(t.Context(), newNode(g.g, g.d), o); err == nil || errors.Is(err, ErrVerification) {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

// device treats the output as a device with contents b, and pulls the disk over it. change adjusts the options.
func (g *rig) device(b []byte, change func(*Options)) Progress {
	g.t.Helper()
	if err := os.WriteFile(g.out, b, 0o600); err != nil {
		g.t.Fatal(err)
	}
	out, err := openDevice(g.out, g.d.Size)
	if err != nil {
		g.t.Fatal(err)
	}
	p := &puller{src: newNode(g.g, g.d), o: g.options(), out: out}
	p.o.InFlight, p.o.Workers = 2, 2
	change(&p.o)
	if err := p.join(g.t.Context(), inflight.Usual, requestMemory); err != nil {
		g.t.Fatal(err)
	}
	tree, err := p.openTree(g.t.Context())
	if err != nil {
		g.t.Fatal(err)
	}
	if err := errors.Join(p.fill(g.t.Context(), func() {}, tree), out.close(true)); err != nil {
		g.t.Fatal(err)
	}
	got, err := os.ReadFile(g.out)
	if err != nil || !bytes.Equal(got[:len(g.disk)], g.disk) || !bytes.Equal(got[len(g.disk):], b[len(g.disk):]) {
		g.t.Errorf("the device differs from the disk, or the bytes after the disk changed; %v", err)
	}
	return p.progress()
}

// A device is written in place. Matching data is reused, and holes are zeroed.
func TestOverwritingInPlace(t *testing.T) {
	g := scaledRig(t, 8<<20, 16<<20)
	b := bytes.Repeat([]byte{0xaa}, len(g.disk)+4096)
	copy(b, g.disk[:5<<20]) // the start of a test disk is never a hole
	if p := g.device(b, func(*Options) {}); p.Resumed == 0 {
		t.Error("existing data was fetched again")
	}
	if _, err := openDevice(g.out, g.d.Size+8192); err == nil {
		t.Error("a device that is too small was accepted")
	}
}

// A device can be its own seed, although it is overwritten while it is read. Chunks at other offsets are moved, and
// those that were overwritten before they were read are fetched.
func TestADeviceIsItsOwnSeed(t *testing.T) {
	g := newRig(t, 32<<20)
	for name, c := range map[string]struct {
		from, to int   // the disk's data at from is on the device at to; the rest is absent
		fetched  int64 // upper limit, in eighths of the disk
	}{
		"further on":       {0, 1 << 20, 1},
		"further on a bit": {0, 1, 1},
		"before":           {3 << 20, 0, 8},
	} {
		t.Run(name, func(t *testing.T) {
			g := *g
			g.t, g.out = t, filepath.Join(t.TempDir(), "device")
			b := make([]byte, len(g.disk)+8<<20)
			copy(b[c.to:], g.disk[c.from:])
			p := g.device(b, func(o *Options) {
				seed, err := diskformat.Open(g.out, diskformat.Options{Format: diskformat.Raw})
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = seed.Close() })
				o.Seed = seed
			})
			if p.Done() != p.Total || p.Seeded == 0 || p.Fetched > p.Total*c.fetched/8 {
				t.Errorf("%+v", p)
			}
		})
	}
}
