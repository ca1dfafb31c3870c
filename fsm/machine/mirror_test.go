package machine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

type mirrorHarness struct {
	*harness
	image   gallery.ImageRef
	imports int
}

func newMirrorHarness(t *testing.T) *mirrorHarness {
	r := &mirrorHarness{harness: newHarness(t), image: version(1, "", "a", "a").Ref.ImageRef}
	r.bootstrap("a", "b", "c")
	r.do(&command.MirrorPut{Mirror: gallery.Mirror{Image: r.image, URL: "https://images.example/d.img",
		Checksums: "https://images.example/SHA256SUMS", Interval: time.Hour, Location: "a"}})
	return r
}

func (r *mirrorHarness) status() gallery.MirrorStatus { return r.m.View().Mirror(r.image).Status }

func (r *mirrorHarness) report(digit, failure string) *command.MirrorReport {
	r.imports++
	return &command.MirrorReport{Image: r.image, ETag: r.m.View().Mirror(r.image).ETag, Error: failure,
		Checksum: "sha256:" + strings.Repeat(digit, 64), Import: importID(r.imports)}
}

// start creates the pending version, as the leader does.
func (r *mirrorHarness) start() gallery.VersionRef {
	pending, v := r.status().Pending, version(1, "", "a", "a")
	v.Ref.Version, v.Disks = pending.Version, nil
	v.Imports = []gallery.DiskImport{{LUN: gallery.LUNOS, Import: gallery.Import{ID: pending.ID, URI: "https://images.example/d.img",
		Options: gallery.ImportOptions{Mirrored: true}}}}
	r.do(&command.VersionPut{Version: v})
	return v.Ref
}

func (r *mirrorHarness) finish(ref gallery.VersionRef) {
	r.uploadOf(r.imports, 1, gallery.ContentDisk, gallery.DomainOf(tenant))
	r.do(&command.VersionImported{Ref: ref, Import: r.status().Pending.ID, Upload: upload(r.imports)})
}

func TestMirrorImportsEachChecksumOnce(t *testing.T) {
	r := newMirrorHarness(t)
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
	r := newMirrorHarness(t)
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
	r := newMirrorHarness(t)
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

// offer reports a checksum and, if the mirror asks for the file, imports it with the given content. It reports whether
// the file was downloaded.
func (r *mirrorHarness) offer(checksum, content int) bool {
	r.t.Helper()
	report := r.report("0", "")
	report.Checksum = fmt.Sprintf("sha256:%064x", checksum)
	if r.do(report); r.status().Pending == nil {
		return false
	}
	r.finishWith(r.start(), r.status().Pending.ID, content)
	return true
}

func (r *mirrorHarness) finishWith(ref gallery.VersionRef, id gallery.ImportID, content int) {
	r.t.Helper()
	n := r.imports
	g := r.do(&command.UploadOpen{ID: upload(n), Domain: gallery.DomainOf(tenant), Region: "a", Store: store(1), Node: node(1),
		Content: gallery.ContentDisk, Size: 1 << 20, Lease: lease, Life: life}).Value.(*command.UploadGranted)
	r.do(&command.UploadComplete{ID: upload(n), Epoch: g.Upload.Claim.Epoch, RepositoryEpoch: g.RepositoryEpoch, Disk: disk(n),
		Root: root(content), Table: root(n), Data: 4096, Stored: 1000, Add: []gallery.Segment{segment(g.Upload.Claim.Epoch, n)}})
	r.do(&command.VersionImported{Ref: ref, Import: id, Upload: upload(n)})
}

func (r *mirrorHarness) last() gallery.VersionRef {
	return gallery.VersionRef{ImageRef: r.image, Version: r.status().Last.Version}
}

func (r *mirrorHarness) recreate() {
	row := *r.m.View().Mirror(r.image)
	r.do(&command.MirrorDelete{Image: r.image})
	r.do(&command.MirrorPut{Mirror: row})
}

func (r *mirrorHarness) wantVersions(want int) {
	r.t.Helper()
	if got := len(r.m.View().Versions(r.image)); got != want || r.status().Pending != nil || r.status().Error != "" {
		r.t.Fatalf("%d versions, want %d: %+v", got, want, r.status())
	}
}

func TestMirrorOfFlappingServerMakesTwoVersions(t *testing.T) {
	r := newMirrorHarness(t)
	for i, build := range []int{1, 2, 1, 2, 1} {
		if downloaded := r.offer(build, build); downloaded != (i < 2) {
			t.Errorf("check %d: downloaded is %v", i, downloaded)
		}
	}
	if !r.offer(3, 1) || r.offer(3, 1) {
		t.Error("a recompressed file must be downloaded exactly once")
	}
	r.wantVersions(2)
}

func TestMirrorKeepsRevokedContentOut(t *testing.T) {
	remove := func(r *mirrorHarness, ref gallery.VersionRef) { r.do(&command.VersionDelete{Ref: ref}) }
	softDelete := func(r *mirrorHarness, ref gallery.VersionRef) {
		g := *r.m.View().Gallery(ref.GalleryRef)
		g.SoftDelete = &gallery.SoftDeletePolicy{Enabled: true}
		r.do(&command.GalleryPut{Gallery: g})
		if remove(r, ref); r.m.View().DeletedVersion(ref) == nil {
			r.t.Fatal("the version is not soft-deleted")
		}
	}
	for name, then := range map[string]func(*mirrorHarness, gallery.VersionRef){
		"kept": func(*mirrorHarness, gallery.VersionRef) {}, "deleted": remove, "soft-deleted": softDelete,
		"purged": func(r *mirrorHarness, ref gallery.VersionRef) {
			softDelete(r, ref)
			r.do(&command.VersionPurge{Ref: ref})
		},
		"pushed out by other builds": func(r *mirrorHarness, ref gallery.VersionRef) {
			remove(r, ref)
			for n := range gallery.MaxKnownBuilds + 5 {
				r.offer(100+n, 100+n)
				remove(r, r.last())
			}
			if n := len(r.m.View().BuildHistory(r.image).Builds); n != gallery.MaxKnownBuilds+1 {
				r.t.Errorf("the history has %d builds", n)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newMirrorHarness(t)
			r.offer(1, 1)
			revoked := r.last()
			r.do(&command.VersionRevoke{Ref: revoked, Reason: "broken"})
			then(r, revoked)
			before := len(r.m.View().Versions(r.image))
			for checksum := 1; checksum <= 2*gallery.MaxBuildSources; checksum++ {
				r.offer(checksum, 1)
				r.wantVersions(before)
				if offered := *r.status().Offered; offered != revoked.Version || !r.m.View().BuildRevoked(revoked) {
					t.Fatalf("the source is identified as version %s", offered)
				}
				r.recreate()
			}
			r.offer(50, 2)
			if r.wantVersions(before + 1); r.last().Version.Compare(revoked.Version) <= 0 {
				t.Errorf("version %s follows %s", r.last(), revoked)
			}
		})
	}
}

func TestImportOfDeletedMirrorSkipsRevokedContent(t *testing.T) {
	r := newMirrorHarness(t)
	r.offer(1, 1)
	r.do(&command.VersionRevoke{Ref: r.last(), Reason: "broken"})
	r.do(r.report("2", ""))
	ref, id := r.start(), r.status().Pending.ID
	r.do(&command.MirrorDelete{Image: r.image})
	if r.finishWith(ref, id, 1); r.m.View().Version(ref) != nil {
		t.Error("the revoked content is back")
	}
}

func TestMirrorSkipsBuildRevokedDuringItsImport(t *testing.T) {
	r := newMirrorHarness(t)
	r.do(r.report("1", ""))
	ref := r.start()
	r.do(&command.VersionRevoke{Ref: ref, Reason: "broken"})
	r.do(&command.VersionDelete{Ref: ref})
	r.do(r.report("1", ""))
	r.wantVersions(0)
}

func TestNewMirrorFillsEmptyImage(t *testing.T) {
	r := newMirrorHarness(t)
	r.offer(1, 1)
	r.do(&command.VersionDelete{Ref: r.last()})
	r.recreate()
	r.offer(1, 1)
	r.wantVersions(1)
	r.do(&command.VersionDelete{Ref: r.last()})
	if r.do(&command.ImageDelete{Ref: r.image}); r.m.View().BuildHistory(r.image) != nil {
		t.Error("the history outlives its image")
	}
}

func TestMirrorDoesNotDownloadRejectedFileAgain(t *testing.T) {
	r := newMirrorHarness(t)
	downloads := func(validator string) bool {
		report := r.report("1", "")
		report.File = gallery.MirrorFile{URL: "https://images.example/d.img", Validator: validator}
		if r.do(report); r.status().Pending == nil {
			return false
		}
		r.do(&command.VersionImportFailed{Ref: r.start(), Import: report.Import, Reason: gallery.ReasonSourceInvalid, Message: "mismatch"})
		r.do(r.report("1", "mismatch"))
		return true
	}
	if !downloads("a") || downloads("a") || downloads("a") || r.status().Error != "mismatch" || r.status().Failures != 3 {
		t.Errorf("an unchanged file: %+v", r.status())
	}
	if !downloads("b") || downloads("b") {
		t.Error("a replaced file must be downloaded once")
	}
	if r.do(&command.MirrorSync{Image: r.image}); !downloads("b") {
		t.Error("a sync must download the file")
	}
	if r.now = r.now.Add(25 * time.Hour); !downloads("b") {
		t.Error("the file must be downloaded again after a day")
	}
}

func TestMirrorLeavesRegion(t *testing.T) {
	for want, leave := range map[gallery.RegionName]command.Command{
		"c": &command.RegionDrain{Region: "a", To: "c"},
		"b": &command.RegionRemove{Region: "a", Lost: true},
	} {
		r := newMirrorHarness(t)
		r.do(r.report("1", ""))
		r.start()
		r.do(leave)
		r.wantVersions(0)
		if m := r.m.View().Mirror(r.image); m.Location != want || !m.Status.Requested {
			t.Errorf("after %s: %+v", leave.Kind(), m)
		}
	}
}

func TestMirrorRetriesFileOverLimit(t *testing.T) {
	r := newMirrorHarness(t)
	report := r.report("1", "")
	r.do(report)
	r.do(&command.VersionImportFailed{Ref: r.start(), Import: report.Import, Reason: gallery.ReasonLimitExceeded})
	r.do(r.report("1", "over the quota"))
	if r.do(r.report("1", "")); r.status().Pending == nil || r.status().Rejected != nil {
		t.Errorf("the file was rejected: %+v", r.status())
	}
}

func TestMirrorKeepsKeyringUntilRemoved(t *testing.T) {
	r := newMirrorHarness(t)
	for _, step := range []struct {
		keyring string
		remove  bool
		want    string
	}{{"a", false, "a"}, {"", false, "a"}, {"b", false, "b"}, {"", true, ""}} {
		row := *r.m.View().Mirror(r.image)
		row.Keyring = step.keyring
		r.do(&command.MirrorPut{Mirror: row, RemoveKeyring: step.remove})
		if got := r.m.View().Mirror(r.image).Keyring; got != step.want {
			t.Errorf("%+v: the keyring is %q", step, got)
		}
	}
}

func TestMirrorRemembersVerifiedSignatureTimes(t *testing.T) {
	r := newMirrorHarness(t)
	year := func(n int) time.Time { return time.Date(n, 1, 1, 0, 0, 0, 0, time.UTC) }
	want := func(when string, n int) {
		t.Helper()
		if got := r.status().Signed; !got.Equal(year(n)) {
			t.Errorf("%s: %v, want the year %d", when, got, n)
		}
	}
	report := func(digit string, n int, fileSignature string) {
		c := r.report(digit, "")
		c.Signed, c.File.Signature = year(n), fileSignature
		r.do(c)
	}
	put := func(url, list string) {
		r.do(&command.MirrorPut{Mirror: gallery.Mirror{Image: r.image, URL: url, Checksums: list, Keyring: "keys",
			Interval: time.Hour, Location: "a"}})
	}
	report("1", 2021, "c2ln")
	want("before the import has verified the file", 1)
	r.finish(r.start())
	want("after the import", 2021)
	report("1", 2025, "c2ln")
	want("a known file, whose signature nobody verifies", 2021)
	report("1", 2023, "")
	report("1", 2022, "")
	want("lists of a known file", 2023)

	put("https://other.example/d.img?sig=2", "https://other.example/SHA256SUMS")
	want("another server", 2023)
	report("2", 2024, "")
	importing := r.start()
	put("https://other.example/lts/d.img", "https://other.example/lts/SHA256SUMS")
	r.finish(importing)
	want("another series", 1)
}
