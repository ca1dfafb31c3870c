package pull

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"runtime"
	"testing"

	"loggia/diskformat"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/serve/servetest"
)

// sparseRig has a disk with short and long holes, and with spans that have no data.
func sparseRig(t *testing.T) *rig {
	t.Helper()
	disk := make(servetest.Disk, 14<<20+512)
	random := servetest.Random(t)
	for _, start := range []int{0, 1<<20 + 4096, 9 << 20} {
		for i := range 200 << 10 {
			disk[start+i] = byte(random.Uint32())
		}
	}
	params := chunk.DefaultParams()
	params.Span = 4 << 20
	return rigOf(t, disk, params)
}

// pullOver pulls with the existing output as the seed.
func (g *rig) pullOver(o Options, format diskformat.Format) Progress {
	g.t.Helper()
	seed, err := diskformat.Open(g.out, diskformat.Options{Format: format})
	if err != nil {
		seed, err = diskformat.OpenBlob(g.out)
	}
	if err != nil {
		g.t.Fatal(err)
	}
	defer seed.Close()
	o.Seed, o.SeedIsOut, o.SeedDone, o.Progress = seed, true, func() { seed.Close() }, nil
	p, err := Run(g.t.Context(), &partNode{node: newNode(g.g, g.d)}, o)
	if err != nil {
		g.t.Fatal(err)
	}
	return p
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func packVMDK(ctx context.Context, from diskformat.Disk, to io.WriterAt) (int64, error) {
	stream := io.NewOffsetWriter(to, 0)
	err := diskformat.PackVMDK(ctx, stream, from, codec.Deflate{}, 2)
	return must(stream.Seek(0, io.SeekCurrent)), err
}

// A current output is kept. One that differs in any byte is replaced, even if the cache says that it is current.
func TestExistingOutput(t *testing.T) {
	published := sparseRig(t)
	cache := remembered(t, published)
	for output, format := range map[diskformat.Output]diskformat.Format{
		diskformat.OutputRaw: diskformat.Raw, diskformat.OutputQCOW2: diskformat.QCOW2, diskformat.OutputVHD: diskformat.VHD,
		diskformat.OutputVHDDynamic: diskformat.VHD, diskformat.OutputVHDX: diskformat.VHDX, diskformat.OutputVMDK: diskformat.VMDK,
	} {
		t.Run(string(output), func(t *testing.T) {
			g := published.sub(t)
			o := g.layout(output)
			o.NoSync = true
			switch output {
			case diskformat.OutputRaw:
				o.Layout = nil
			case diskformat.OutputVMDK:
				o.Layout, o.Repack = nil, packVMDK
			}
			must(Run(t.Context(), newNode(g.g, g.d), o))
			want := must(os.ReadFile(g.out))

			for _, known := range []KnownChunks{nil, cache} {
				o.Known = known
				before := must(os.Stat(g.out))
				p := g.pullOver(o, format)
				if !p.Current || p.Wire > 0 || p.Done() != p.Total || !os.SameFile(before, must(os.Stat(g.out))) {
					t.Errorf("a current file was not kept (known: %t): %+v", known != nil, p)
				}
			}

			changed := [][]byte{append(bytes.Clone(want), 0), want[:len(want)-1]}
			// Headers, padding, tables, data, holes and footers.
			for _, at := range []int{40, 3000, 40_000, 70_000, 300_000, len(want) / 3, len(want) / 2, len(want) - 5000, len(want) - 1} {
				changed = append(changed, bytes.Clone(want))
				changed[len(changed)-1][at] ^= 1
			}
			for i, content := range changed {
				if err := os.WriteFile(g.out, content, 0o600); err != nil {
					t.Fatal(err)
				}
				if p := g.pullOver(o, format); p.Current || !bytes.Equal(must(os.ReadFile(g.out)), want) {
					t.Errorf("change %d was not repaired: %+v", i, p)
				}
			}
			g.unfinished(0)
		})
	}
}

func TestCurrentOutputGetsTheAttributesOfANewOne(t *testing.T) {
	published := sparseRig(t)
	cases := map[string]func(*rig, *Options) error{
		"second link": func(g *rig, _ *Options) error { return os.Link(g.out, g.out+".link") },
		"mode":        func(_ *rig, o *Options) error { o.Mode = 0o440; return nil },
	}
	if runtime.GOOS != "windows" { // it has neither such modes nor owners
		cases["private"] = func(g *rig, o *Options) error { o.Private = true; return os.Chmod(g.out, 0o644) }
	}
	if runtime.GOOS == "linux" { // other systems cannot tell who has a file open
		cases["writer"] = func(g *rig, _ *Options) error {
			file := must(os.OpenFile(g.out, os.O_RDWR, 0))
			defer file.Close()
			writer := exec.CommandContext(g.t.Context(), "sleep", "infinity")
			writer.Stdout = file
			g.t.Cleanup(func() { _ = writer.Wait() })
			return writer.Start()
		}
	}
	if os.Geteuid() == 0 { // only root can give a file away
		cases["owner"] = func(g *rig, _ *Options) error { return os.Chown(g.out, 12345, -1) }
	}
	for name, change := range cases {
		t.Run(name, func(t *testing.T) {
			g := published.sub(t)
			o := g.options()
			must(Run(t.Context(), newNode(g.g, g.d), o))
			if err := change(g, &o); err != nil {
				t.Fatal(err)
			}
			if p := g.pullOver(o, diskformat.Raw); p.Current || p.Wire > 0 {
				t.Errorf("the file was kept, or its data was fetched: %+v", p)
			}
			g.check()
		})
	}
}

func TestUnreadableOutputIsReplaced(t *testing.T) {
	g := sparseRig(t)
	o := g.options()
	o.Seed, o.SeedIsOut = unreadable{g.disk, errors.New("a corrupt table")}, true
	must(Run(t.Context(), &partNode{node: newNode(g.g, g.d)}, o))
	g.check()
}
