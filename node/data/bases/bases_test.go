package bases

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"loggia/api/sample"
	"loggia/fsm/state"
	"loggia/gallery"
)

const subscription = "00000000-0000-4000-8000-0000000000a1"

// contents gives the chunks of each version as letters. Versions with a ! may not be used.
type contents map[string]string

func (c contents) Find(_ context.Context, _ sample.Sample, in *gallery.Disk) (map[uint64]bool, error) {
	found := map[uint64]bool{}
	for _, letter := range c[string(in.ID)] {
		if letter == '!' {
			panic("read " + in.ID)
		}
		found[uint64(letter)] = true
	}
	return found, nil
}

func sampleOf(letters string) (s sample.Sample) {
	for _, letter := range letters {
		s = append(s, sample.Point{Prefix: uint64(letter)})
	}
	return s
}

func (c contents) choice(t *testing.T, target string) Choice {
	parse := func(name string) gallery.VersionRef {
		ref, err := gallery.ParseVersionRef(subscription, name)
		if err != nil {
			t.Fatal(err)
		}
		return ref
	}
	s := state.New()
	tx := s.Begin(1, 1, time.Unix(0, 0))
	for name := range c {
		ref := parse(name)
		state.Put(tx, &gallery.Gallery{Ref: ref.GalleryRef})
		state.Put(tx, &gallery.Image{Ref: ref.ImageRef})
		state.Put(tx, &gallery.Disk{ID: gallery.DiskID(name)})
		state.Put(tx, &gallery.ImageVersion{Ref: ref, Disks: []gallery.VersionDisk{{Disk: gallery.DiskID(name)}}})
	}
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	return Choice{State: s.View(), Target: parse(target), Usable: func(_ *gallery.ImageVersion, d gallery.VersionDisk) bool {
		return !strings.Contains(c[string(d.Disk)], "!")
	}}
}

func TestChoice(t *testing.T) {
	versions := contents{
		"g/i/1.0.0": "abcd", "g/i/2.0.0": "efgh", "g/i/2.0.1": "ijkl", "g/i/2.0.2": "ijkm", "g/i/2.0.3": "ijkn",
		"g/i/2.0.4": "!wxyz", "g/secret/1.0.0": "!wxyz", "h/os/1.0.0": "opqr", "h/os/2.0.0": "stuv", "g/@app/1.0.0": "wxyz",
	}
	const newest = "g/i/2.0.3 g/i/2.0.2 g/i/2.0.1"
	for _, c := range []struct{ target, sample, upload, deltas string }{
		{"g/i/1.0.1", "", "g/i/1.0.0 g/i/2.0.3 g/i/2.0.2", "g/i/1.0.0"},
		{"g/i/0.1.0", "", newest, "g/i/2.0.3"},
		{"g/i/3.0.0", "ijkl", newest, "g/i/2.0.3"},
		{"g/i/3.0.0", "efgh", newest + " g/i/2.0.0", "g/i/2.0.0"},
		{"g/i/3.0.0", "wxyz", newest, "g/i/2.0.3"},
		{"g/new/1.0.0", "opqrab", "h/os/1.0.0", ""},
		{"g/new/1.0.0", "stuvef", "h/os/2.0.0 g/i/2.0.0", ""},
		{"g/new/1.0.0", "s0123456789ABCDEF", "", ""},
	} {
		choice := versions.choice(t, c.target)
		var upload []string
		for _, disk := range Disks(choice.ForUpload(t.Context(), Remembering(versions), sampleOf(c.sample))) {
			upload = append(upload, string(disk.ID))
		}
		var deltas string
		if disk := choice.ForDeltas(t.Context(), versions, sampleOf(c.sample)); disk != nil {
			deltas = string(disk.ID)
		}
		if strings.Join(upload, " ") != c.upload || deltas != c.deltas {
			t.Errorf("%+v: got %v and %q", c, upload, deltas)
		}
	}
}

func TestCostDoesNotGrowWithTheVersions(t *testing.T) {
	checks := func(count int, usable bool) (n int) {
		versions := contents{}
		for i := range count {
			versions[fmt.Sprint("g/i/1.0.", i)] = "a"
		}
		choice := versions.choice(t, "g/i/2.0.0")
		choice.Usable = func(*gallery.ImageVersion, gallery.VersionDisk) bool {
			n++
			return usable
		}
		choice.ForUpload(t.Context(), versions, sampleOf("z"))
		return n
	}
	for usable, count := range map[bool]int{true: 10, false: siblingRows} {
		if few, many := checks(count, usable), checks(count+100, usable); few == 0 || many != few {
			t.Errorf("usable %t: %d checks, and %d with more versions", usable, few, many)
		}
	}
}
