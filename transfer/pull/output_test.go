package pull

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"loggia/diskformat"
	"loggia/internal/hostfs"
	"loggia/transfer/chunk"
)

// A second pull of the same content to the same output must not write into the file that the first one has finished,
// which may be in use.
func TestOnePullAtATime(t *testing.T) {
	name := filepath.Join(t.TempDir(), "disk.raw")
	first, err := openOutput(name, "", chunk.ID{1}, 4, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := openOutput(name, "", chunk.ID{1}, 4, nil, false); !errors.Is(err, ErrOutput) || !strings.Contains(err.Error(), "another pull") {
		t.Errorf("a second pull: %v", err)
	}
	late, err := hostfs.OpenFile(first.partial, os.O_RDWR, 0) // opened before the first pull ends
	if err != nil {
		t.Fatal(err)
	}
	defer late.Close()
	if err := errors.Join(first.write([]byte("disk"), 0), first.close(true)); err != nil {
		t.Fatal(err)
	}
	if _, err := lockFile(late, first.partial); !errors.Is(err, ErrOutput) {
		t.Errorf("locking an already renamed file: %v", err)
	}
	second, err := openOutput(name, "", chunk.ID{1}, 4, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	if err := second.close(false); err != nil {
		t.Fatal(err)
	}
	if b, err := os.ReadFile(name); err != nil || string(b) != "disk" {
		t.Errorf("%q, %v", b, err)
	}
}

// Only unfinished files of other content for the same output are removed.
func TestLeftovers(t *testing.T) {
	dir := t.TempDir()
	stay := []string{".disk.raw.0123456789ab.partial.txt", ".disk.raw.partial", ".other.raw.0123456789ab.partial", "disk.raw"}
	for _, name := range append([]string{".disk.raw.0123456789ab.partial", ".disk.raw.0123456789ab.packed", ".disk.raw.0123456789ab.qcow2.partial"}, stay...) {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	name := filepath.Join(dir, "disk.raw")
	busy, err := openOutput(name, "", chunk.ID{2}, 4, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	o, err := openOutput(name, "", chunk.ID{1}, 4, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	if err := o.close(true); err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != len(stay)+1 {
		t.Errorf("left are %v, %v; want %v and what the other pull writes", entries, err, stay)
	}
	if err := busy.close(true); err != nil {
		t.Error(err)
	}
}

// Windows can replace neither an open file nor a read-only one.
func TestSeedIsTheReadOnlyOutput(t *testing.T) {
	g := newRig(t, 2<<20)
	if err := os.WriteFile(g.out, g.disk[:1<<20], 0o444); err != nil {
		t.Fatal(err)
	}
	seed, err := diskformat.OpenBlob(g.out)
	if err != nil {
		t.Fatal(err)
	}
	o, closed := g.options(), 0
	o.Seed, o.SeedDone = seed, func() { closed++; seed.Close() }
	if p, err := Run(t.Context(), newNode(g.g, g.d), o); err != nil || p.Seeded == 0 || closed != 1 {
		t.Fatalf("%+v, %v; the seed was closed %d times", p, err, closed)
	}
	g.check()
}

func TestOnlyRawDisksAreMarkedSparse(t *testing.T) {
	vhd, err := diskformat.NewLayout(diskformat.OutputVHD, 1<<30, [16]byte{}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	if !wantSparse("disk.raw", nil, 1<<30) {
		t.Error("a raw disk is not sparse")
	}
	if wantSparse("disk", vhd, 1<<30) || wantSparse("setup.ISO", nil, 1<<30) || wantSparse("package", nil, 1<<20) {
		t.Error("a file that Windows may have to mount is sparse")
	}
}
