package bare

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"loggia/blobstore"
	"loggia/blobstore/filesystem"
	"loggia/transfer/serve/servetest"
)

// TestSteps publishes, copies and pulls two versions, each step with nothing but what the one before it left.
func TestSteps(t *testing.T) {
	for _, how := range [][2]string{{"publish", "replicate"}, {"publish-checked", "blind"}, {"publish-passed", "replicate"}, {"publish", "hashed"}, {"publish", "relayed"}} {
		t.Run(how[0]+" "+how[1], func(t *testing.T) { testSteps(t, how[0], how[1]) })
	}
}

// newTask is a task whose images, stores and output lie in a folder.
func newTask(dir, name, seed string) *task {
	return &task{work: dir, image: filepath.Join(dir, name+".raw"), name: name, out: filepath.Join(dir, "out.raw"), seed: seed,
		dial: func(region string, _ blobstore.Checksum) (blobstore.Store, error) {
			return filesystem.Open(filepath.Join(dir, region), filesystem.Options{})
		}}
}

// TestPut writes a file as it is: its pieces in order are the file.
func TestPut(t *testing.T) {
	for _, step := range []string{"put", "put-chunks"} {
		t.Run(step, func(t *testing.T) { testPut(t, step) })
	}
}

func testPut(t *testing.T, step string) {
	dir := t.TempDir()
	want := servetest.NewDisk(servetest.Random(t), 2*piece+12345)
	image := filepath.Join(dir, "rand.raw")
	if err := os.WriteFile(image, want, 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := filesystem.Open(filepath.Join(dir, regionA), filesystem.Options{})
	if err != nil {
		t.Fatal(err)
	}
	k := &task{work: dir, image: image, name: "rand", dial: func(string, blobstore.Checksum) (blobstore.Store, error) { return s, nil }}
	if err := k.run(t.Context(), step); err != nil {
		t.Fatal(err)
	}
	var got []byte
	err = s.List(t.Context(), "", "", func(i blobstore.Info) error {
		r, err := s.Get(t.Context(), i.Key, 0, -1)
		if err != nil {
			return err
		}
		b, err := io.ReadAll(r)
		got = append(got, b...)
		return errors.Join(err, r.Close())
	})
	if err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%d bytes were written that are not the file's %d; %v", len(got), len(want), err)
	}
}

// TestUnpack shows that what a pull is held against has done the work: each byte of the disk was written, though not where it belongs.
func TestUnpack(t *testing.T) {
	dir := t.TempDir()
	r := servetest.Random(t)
	v1 := servetest.NewDisk(r, 16<<20)
	for name, d := range map[string]servetest.Disk{"v1": v1, "v2": servetest.Change(r, v1, 5)} {
		if err := os.WriteFile(filepath.Join(dir, name+".raw"), d, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	do := func(step, name, seed string) []byte {
		t.Helper()
		k := newTask(dir, name, seed)
		if err := k.run(t.Context(), step); err != nil {
			t.Fatal(err)
		}
		out, err := os.ReadFile(k.out)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		return out
	}
	do("prepare", "", "")
	do("publish", "v1", "")
	if n := len(do("unpack-relayed", "v1", "")); n != len(do("unpack", "v1", "")) {
		t.Errorf("%d bytes were written by way of a node, and another number without one", n)
	}
	all := do("unpack", "v1", "")
	for at := 0; at < len(v1); at += 1 << 20 {
		if part := v1[at : at+512]; !bytes.Contains(all, part) {
			t.Errorf("what lies at %d was not written", at)
		}
	}
	do("publish", "v2", "")
	if some := do("unpack", "v2", ""); len(some) >= len(all)/2 {
		t.Errorf("%d bytes of v2 are new, of %d", len(some), len(all))
	}
	if again := do("unpack", "v2", filepath.Join(dir, "v1.raw")); len(again) < len(v1)*9/10 || len(again) > len(v1)*11/10 {
		t.Errorf("%d bytes were written for v2 with v1 at hand, which has %d", len(again), len(v1))
	}
}

func testSteps(t *testing.T, publish, replicate string) {
	dir := t.TempDir()
	r := servetest.Random(t)
	v1 := servetest.NewDisk(r, 16<<20)
	disks := map[string]servetest.Disk{"v1": v1, "v2": servetest.Change(r, v1, 5)}
	do := func(step, name, seed string) {
		t.Helper()
		k := newTask(dir, name, seed)
		if err := k.run(t.Context(), step); err != nil {
			t.Fatal(err)
		}
		switch step {
		case "pull":
		case replicate:
			if step != "replicate" { // they do not know what they copy
				k.known.Live[regionB] = k.known.Live[regionA]
			}
			if err := k.pullFrom(t.Context(), regionB); err != nil {
				t.Fatal(err)
			}
		default:
			return
		}
		if got, err := os.ReadFile(k.out); err != nil || !bytes.Equal(got, disks[name]) {
			t.Fatalf("%s: what was pulled is another disk; %v", name, err)
		}
	}
	for name, d := range disks {
		if err := os.WriteFile(filepath.Join(dir, name+".raw"), d, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	do("prepare", "", "")
	for _, name := range []string{"v1", "v2"} {
		do(publish, name, "")
		do(replicate, name, "")
		do("pull", name, "")
	}
	do("pull", "v2", filepath.Join(dir, "v1.raw"))
}
