package machine_test

import (
	"strings"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

type mirrorRig struct {
	*rig
	image   gallery.ImageRef
	imports int
}

func newMirrorRig(t *testing.T) *mirrorRig {
	r := &mirrorRig{rig: newRig(t), image: version(1, "", "a", "a").Ref.ImageRef}
	r.found("a")
	r.do(&command.MirrorPut{Mirror: gallery.Mirror{Image: r.image, URL: "https://images.example/d.img",
		Checksums: "https://images.example/SHA256SUMS", Interval: time.Hour, Location: "a"}})
	return r
}

func (r *mirrorRig) status() gallery.MirrorStatus { return r.m.View().Mirror(r.image).Status }

func (r *mirrorRig) report(digit, failure string) *command.MirrorReport {
	r.imports++
	return &command.MirrorReport{Image: r.image, ETag: r.m.View().Mirror(r.image).ETag, Error: failure,
		Checksum: "sha256:" + strings.Repeat(digit, 64), Import: importID(r.imports)}
}

// start creates the pending version, as the leader does.
func (r *mirrorRig) start() gallery.VersionRef {
	pending, v := r.status().Pending, version(1, "", "a", "a")
	v.Ref.Version, v.Disks = pending.Version, nil
	v.Imports = []gallery.DiskImport{{LUN: gallery.LUNOS, Import: gallery.Import{ID: pending.ID, URI: "https://images.example/d.img"}}}
	r.do(&command.VersionPut{Version: v})
	return v.Ref
}

func (r *mirrorRig) finish(ref gallery.VersionRef) {
	r.uploadOf(r.imports, 1, gallery.ContentDisk, gallery.DomainOf(tenant))
	r.do(&command.VersionImported{Ref: ref, Import: r.status().Pending.ID, Upload: upload(r.imports)})
}

func TestMirrorImportsEachChecksumOnce(t *testing.T) {
	r := newMirrorRig(t)
	first := r.report("1", "")
	r.do(first)
	r.refuse(gallery.ErrPrecondition, first)             // a second node of the region
	r.refuse(gallery.ErrPrecondition, r.report("2", "")) // one import at a time
	one := r.start()
	r.finish(one)
	if s := r.status(); s.Pending != nil || s.Last.Version != one.Version || one.Version.Major < 20000101 {
		t.Fatalf("after the import of %s: %+v", one, s)
	}

	r.do(&command.VersionDelete{Ref: one})
	if r.do(r.report("1", "")); r.status().Pending != nil {
		t.Fatal("an unchanged file is imported again after its version was deleted")
	}
	if r.do(r.report("2", "")); r.status().Pending.Version.Compare(one.Version) <= 0 {
		t.Errorf("version %s follows %s", r.status().Pending.Version, one.Version)
	}
}

func TestMirrorFailuresBackOffAndLeaveNoVersion(t *testing.T) {
	r := newMirrorRig(t)
	for _, want := range []time.Duration{30 * time.Second, time.Minute, 2 * time.Minute} {
		r.do(r.report("1", ""))
		ref := r.start()
		r.do(r.report("1", "the checksum differs"))
		s := r.status()
		if wait := s.Due.Sub(r.m.View().Meta().Time); r.m.View().Version(ref) != nil || s.Pending != nil || wait != want {
			t.Fatalf("retry in %v, want %v: %+v", wait, want, s)
		}
	}
	r.do(r.report("1", ""))
	r.do(&command.VersionDelete{Ref: r.start()})
	if s := r.status(); s.Pending != nil || s.Failures != 4 || !strings.Contains(s.Error, "deleted") {
		t.Fatalf("after a deletion during the import: %+v", s)
	}
	r.do(r.report("1", ""))
	r.finish(r.start())
	if s := r.status(); s.Failures != 0 || s.Error != "" {
		t.Errorf("after a success: %+v", s)
	}
}

func TestMirrorLeavesOthersVersionsAlone(t *testing.T) {
	r := newMirrorRig(t)
	r.do(r.report("1", ""))
	v := version(1, r.uploadOf(50, 1, gallery.ContentDisk, gallery.DomainOf(tenant)), "a", "a")
	v.Ref.Version = r.status().Pending.Version
	r.do(&command.VersionPut{Version: v})
	r.do(r.report("1", "the version exists"))
	r.do(r.report("1", ""))
	if s := r.status(); r.m.View().Version(v.Ref) == nil || s.Last != nil || s.Pending.Version == v.Ref.Version {
		t.Fatalf("%+v", s)
	}
	r.do(&command.VersionDelete{Ref: v.Ref})
	if r.do(&command.ImageDelete{Ref: r.image}); r.m.View().Mirror(r.image) != nil {
		t.Error("the mirror outlives its image")
	}
}
