package bundling

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"time"

	"loggia/api/signing"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/signature"
	"loggia/transfer/bundle"
	"loggia/transfer/publish"
	"loggia/transfer/pull"
	"loggia/transfer/serve/servetest"
)

// The golden bundle was written by format version 1 and never changes. Its OS disk is a delta against goldenBase, with
// "patched" at offset 20,000. Its data disk has no base, and repeats "loggia\n\n".
const golden = "testdata/v1.bundle"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func goldenBase() servetest.Disk {
	b := make([]byte, 256<<10)
	rand.NewChaCha8([32]byte{1}).Read(b[:128<<10])
	return b
}

func goldenDisks() map[string]servetest.Disk {
	patched := goldenBase()
	copy(patched[20000:], "patched")
	return map[string]servetest.Disk{"os": patched, "3": bytes.Repeat([]byte("loggia\n\n"), 512)}
}

func openGolden(t testing.TB) *Bundle {
	b := must(Open(t.Context(), golden, t.TempDir()))
	t.Cleanup(b.Close)
	return b
}

func extract(t *testing.T, label string, seed publish.Source) ([]byte, error) {
	b := openGolden(t)
	d, err := b.Find(label)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = b.Extract(t.Context(), d, seed, func(disk *bundle.Disk) error {
		_, err := pull.Stream(t.Context(), disk, &out, pull.Options{Root: d.Root, TempDir: t.TempDir()})
		return err
	})
	return out.Bytes(), err
}

func TestGolden(t *testing.T) {
	for label, want := range goldenDisks() {
		if got, err := extract(t, label, goldenBase()); err != nil || !bytes.Equal(got, want) {
			t.Errorf("disk %s: other bytes or error %v", label, err)
		}
	}
	b := openGolden(t)
	got := b.Description
	got.Disks, got.Signatures = nil, nil
	if want := goldenDescription(); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if text := must(json.Marshal(b.Description)); !bytes.Equal(text, b.reader.Description) {
		t.Errorf("the description is now written as %s", text)
	}
}

func goldenDescription() Description {
	return Description{Name: "golden/debian/1.1.0", Base: "golden/debian/1.0.0", Encrypted: true,
		Published: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
		Definition: Definition{OSType: "Linux", OSState: "Generalized", Generation: "V2", Architecture: "Arm64",
			Publisher: "p", Offer: "o", SKU: "s", Description: "d", Tags: map[string]string{"team": "os"}},
		Settings: Settings{ExcludeFromLatest: true, EndOfLife: new(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)),
			Tags: map[string]string{"build": "7"}, SHA256: true}}
}

func TestVerifyBindsNameAndContent(t *testing.T) {
	keys := must(signature.ParsePublicKeys(must(os.ReadFile("testdata/v1.pem"))))
	for _, c := range []struct {
		name, signedAs string
		otherDisk, ok  bool
	}{
		{name: "golden/debian/1.1.0", ok: true},
		{name: "site/linux/1.1.0", signedAs: "golden/debian", ok: true},
		{name: "site/linux/1.1.0"},
		{name: "golden/debian/1.2.0"},
		{name: "golden/debian/1.1.0", signedAs: "golden/ubuntu"},
		{name: "golden/debian/1.1.0", otherDisk: true},
	} {
		d := openGolden(t).Description
		if c.otherDisk {
			d.Disks[1].Root[0]++
		}
		_, err := d.Verify(signing.Policy{Keys: keys, SignedAs: c.signedAs}, must(parseName(c.name)))
		if c.ok && err != nil || !c.ok && !errors.Is(err, signing.ErrUntrusted) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestSeedMustStartWithTheBase(t *testing.T) {
	if got, err := extract(t, "", append(goldenBase(), "rest of a device"...)); err != nil || !bytes.Equal(got, goldenDisks()["os"]) {
		t.Errorf("a longer seed: other bytes or error %v", err)
	}
	for name, seed := range map[string]publish.Source{"no": nil, "a short": goldenBase()[:512], "another": goldenDisks()["os"]} {
		got, err := extract(t, "os", seed)
		if !errors.Is(err, gallery.ErrNotFound) || !strings.Contains(err.Error(), "golden/debian/1.0.0") || len(got) > 0 {
			t.Errorf("%s seed: wrote %d bytes: %v", name, len(got), err)
		}
	}
}

func TestInvalidDescriptions(t *testing.T) {
	for want, change := range map[string]func(*Description){
		"is not GALLERY":      func(d *Description) { d.Name = "g/i/latest" },
		`\x1b`:                func(d *Description) { d.Base = "g/\x1b[2J/1.0.0" },
		"application":         func(d *Description) { d.App = &App{} },
		"describes 1 disks":   func(d *Description) { d.Disks = d.Disks[:1] },
		"out of order":        func(d *Description) { d.Disks[1].LUN = -1 },
		"LUN 64":              func(d *Description) { d.Disks[1].LUN = 64 },
		"disk 3 lacks":        func(d *Description) { d.Disks[1].Root = digest.Digest{} },
		"disk os lacks":       func(d *Description) { d.Disks[0].Size = 65 << 40 },
		"base of disk os":     func(d *Description) { d.Base = "" },
		"9 signatures":        func(d *Description) { d.Signatures = make([]Signature, 9) },
		"signature is not":    func(d *Description) { d.Signatures[0].Bundle = []byte("{}") },
		"is not for the name": func(d *Description) { d.Name = "golden/debian/2.0.0" },
	} {
		d := openGolden(t).Description
		change(&d)
		if _, err := parseDescription(must(json.Marshal(d)), 2); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestWriteFileKeepsTheOldFileUntilItSucceeds(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "out")
	for _, c := range []struct {
		text string
		err  error
	}{{"complete", nil}, {"partial", io.ErrShortWrite}} {
		err := WriteFile(path, true, func(w io.Writer) error {
			must(io.WriteString(w, c.text))
			return c.err
		})
		got, files, mode := must(os.ReadFile(path)), must(os.ReadDir(dir)), must(os.Stat(path)).Mode()
		if !errors.Is(err, c.err) || string(got) != "complete" || len(files) != 1 || mode != 0o600 && runtime.GOOS != "windows" {
			t.Errorf("%s: %v left %q with mode %v among %v", c.text, err, got, mode, files)
		}
	}
}

func FuzzDescription(f *testing.F) {
	f.Add(openGolden(f).reader.Description, 2)
	f.Fuzz(func(t *testing.T, text []byte, disks int) {
		d, err := parseDescription(text, disks)
		if err != nil || disks == 0 {
			return
		}
		if _, err := d.version(d.Source()).Statement(d.Source().Gallery+"/"+d.Source().Image, nil); err != nil {
			t.Errorf("an accepted description has no statement: %v", err)
		}
	})
}
