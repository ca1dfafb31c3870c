package importer

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/outgoing"
	"loggia/node/controller/controllertest"
)

func content(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{byte(n)}).Read(b)
	return b
}

// within runs the loop for a period of virtual time.
func within(d time.Duration) {
	time.Sleep(d) // virtual time
	synctest.Wait()
}

func TestSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, want := newRig(t), content(3<<20)
		r.fetch = func(*gallery.Import) (File, error) { return of(want) }
		r.snapshot(gallery.Import{ID: imp1, URI: "https://a.test/x"})
		defer r.start()()
		within(time.Second)
		if got := r.reports(); got != "[snapshot "+r.root(want)+"]" {
			t.Errorf("got %s, want the root of the bytes", got)
		}
		if len(r.requests) != 1 {
			t.Fatalf("%d uploads, want 1", len(r.requests))
		}
		for _, q := range r.requests {
			if q.Size != int64(len(want)) || q.Kind != string(gallery.ContentDisk) ||
				q.Target != "/subscriptions/"+string(ref.Subscription)+"/resourceGroups/"+string(ref.Group)+"/providers/Microsoft.Compute/snapshots/snap" {
				t.Errorf("got %+v", q)
			}
		}
	})
}

// The disks of a version are imported independently, and a package may have any length.
func TestVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, pack, conf := newRig(t), content(1<<20+7), content(13)
		r.fetch = func(i *gallery.Import) (File, error) {
			if i.URI == "https://a.test/conf" {
				return of(conf)
			}
			return of(pack)
		}
		app := gallery.ImageRef{GalleryRef: controllertest.Image.GalleryRef, Image: "app", Kind: gallery.ArtifactApplication}
		r.Do(&command.ImagePut{Image: gallery.Image{Ref: app, ResourceGroup: gallery.DefaultGroup, Location: here, OSType: gallery.OSLinux}})
		v := controllertest.Version(1, here)
		v.Ref.ImageRef, v.Disks, v.App = app, nil, &gallery.AppVersion{Install: "./install", Remove: "./remove"}
		v.Imports = []gallery.DiskImport{
			{LUN: 0, Import: gallery.Import{ID: imp1, URI: "https://a.test/pack"}}, {LUN: 1, Import: gallery.Import{ID: imp2, URI: "https://a.test/conf"}}}
		r.Do(&command.VersionPut{Version: v})
		failed := gallery.Import{ID: "00000000-0000-4000-8000-000000000013", URI: "https://a.test/no"}
		v.Ref.Version.Patch, v.Imports = 2, []gallery.DiskImport{{Import: failed}}
		r.Do(&command.VersionPut{Version: v})
		r.Do(&command.VersionImportFailed{Ref: v.Ref, Import: failed.ID, Reason: gallery.ReasonSourceMissing, Message: "missing"})
		defer r.start()()
		within(time.Second)
		got := r.reports()
		for id, b := range map[gallery.ImportID][]byte{imp1: pack, imp2: conf} {
			if !strings.Contains(got, string(id)+" "+r.root(b)) {
				t.Errorf("got %s, want %s with %s", got, id, r.root(b))
			}
		}
		if len(r.requests) != 2 {
			t.Errorf("%d uploads, want 2: what was given up is not tried", len(r.requests))
		}
		for _, q := range r.requests {
			if q.Kind != string(gallery.ContentBlob) || !strings.HasSuffix(q.Target, "/galleries/g/applications/app/versions/0.0.1") {
				t.Errorf("got %+v", q)
			}
		}
	})
}

func TestTriesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tries := newRig(t), atomic.Int32{}
		r.fetch = func(*gallery.Import) (File, error) {
			if tries.Add(1) < 4 {
				return nil, blobstore.ErrUnavailable
			}
			return of(content(512))
		}
		r.snapshot(gallery.Import{ID: imp1, URI: "https://a.test/x"})
		defer r.start()()
		within(time.Minute)
		if got := r.reports(); tries.Load() != 4 || got != "[snapshot "+r.root(content(512))+"]" {
			t.Errorf("after %d tries: %s", tries.Load(), got)
		}
	})
}

// A temporary failure is retried with backoff for an hour, and then becomes permanent.
func TestTemporaryFailuresTimeOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tries := newRig(t), atomic.Int32{}
		r.fetch = func(*gallery.Import) (File, error) { tries.Add(1); return nil, blobstore.ErrUnavailable }
		r.snapshot(gallery.Import{ID: imp1, URI: "https://a.test/x"})
		defer r.start()()
		within(retryTimeout - time.Minute)
		if got := r.reports(); got != "[]" {
			t.Errorf("too soon: %s", got)
		}
		within(3 * time.Minute)
		if got := r.reports(); got != "[failed Unreachable]" {
			t.Errorf("got %s", got)
		}
		n := tries.Load()
		if n < 30 || n > 1000 {
			t.Errorf("%d tries in an hour", n)
		}
		within(time.Hour)
		if tries.Load() != n {
			t.Error("it was tried after it was given up")
		}
	})
}

// slow is a file whose reads fail after hours.
type slow struct{ File }

func (s slow) ReadAt([]byte, int64) (int, error) {
	time.Sleep(2 * retryTimeout)
	return 0, blobstore.ErrUnavailable
}

// The time spent before the first failure does not count toward the retry timeout.
func TestLongImportIsRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tries := newRig(t), atomic.Int32{}
		r.fetch = func(*gallery.Import) (File, error) {
			f, err := of(content(512))
			if tries.Add(1) == 1 {
				return slow{f}, err
			}
			return f, err
		}
		r.snapshot(gallery.Import{ID: imp1, URI: "https://a.test/x"})
		defer r.start()()
		within(3 * retryTimeout)
		if got := r.reports(); tries.Load() != 2 || got != "[snapshot "+r.root(content(512))+"]" {
			t.Errorf("after %d tries: %s", tries.Load(), got)
		}
	})
}

// A permanent failure is reported at once, with a valid message whatever bytes the error contains.
func TestPermanentFailures(t *testing.T) {
	for _, test := range []struct {
		name string
		err  error
		body []byte
		want gallery.Reason
	}{
		{"a forbidden origin", outgoing.ErrForbidden, nil, gallery.ReasonSourceForbidden},
		{"the source refuses", outgoing.ErrRefused, nil, gallery.ReasonSourceForbidden},
		{"missing", outgoing.ErrMissing, nil, gallery.ReasonSourceMissing},
		{"no such object", blobstore.ErrNotFound, nil, gallery.ReasonSourceMissing},
		{"too large", outgoing.ErrTooLarge, nil, gallery.ReasonSourceInvalid},
		{"packed", outgoing.ErrContent, nil, gallery.ReasonSourceInvalid},
		{"few odd bytes", fmt.Errorf("%w: \xff\xfe", outgoing.ErrInvalid), nil, gallery.ReasonSourceInvalid},
		{"many odd bytes", fmt.Errorf("%w: \xff\xfe %s", outgoing.ErrInvalid, strings.Repeat("ü", 600)), nil, gallery.ReasonSourceInvalid},
		{"no whole sectors", nil, content(1000), gallery.ReasonSourceInvalid},
		{"empty", nil, []byte{}, gallery.ReasonSourceInvalid},
		{"a broken qcow2", nil, append([]byte("QFI\xfb\x00\x00\x00\x03"), make([]byte, 504)...), gallery.ReasonSourceInvalid},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				r.fetch = func(*gallery.Import) (File, error) {
					if test.err != nil {
						return nil, test.err
					}
					return of(test.body)
				}
				r.snapshot(gallery.Import{ID: imp1, URI: "https://a.test/x"})
				defer r.start()()
				synctest.Wait()
				if got := r.reports(); got != "[failed "+string(test.want)+"]" {
					t.Fatalf("got %s, want %s", got, test.want)
				}
				if m := r.View().Snapshot(ref).Import.Message; m == "" || len(m) > gallery.MaxLastError || !utf8.ValidString(m) {
					t.Errorf("message of %d bytes: %q", len(m), m)
				}
			})
		})
	}
}

// A disk of another domain is read from this region's replica. If it will never have one, the error names the regions
// that do.
func TestStored(t *testing.T) {
	for _, test := range []struct {
		name    string
		prepare func(*rig)
		want    string // of the report, or "" for the root
		says    string
	}{
		{"deleted", func(r *rig) { r.Do(&command.VersionDelete{Ref: controllertest.Version(1).Ref}) }, "[failed SourceMissing]", "deleted"},
		{"elsewhere", func(*rig) {}, "[failed SourceMissing]", "in a"},
		{"on its way", func(r *rig) { r.Do(&command.VersionPut{Version: controllertest.Version(1, "a", here)}) }, "", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, want, tries := newRig(t), content(1<<20), 0
				r.stored = func(gallery.DiskID) (File, error) {
					if tries++; tries < 3 {
						return nil, &gallery.Error{Kind: gallery.ErrNotFound, Message: "no whole copy yet"}
					}
					return of(want)
				}
				r.AddDisk(1)
				r.Do(&command.VersionPut{Version: controllertest.Version(1, "a")})
				r.snapshot(gallery.Import{ID: imp1, Source: controllertest.Disk(1)})
				test.prepare(r)
				defer r.start()()
				within(time.Minute)
				if test.want == "" {
					test.want = "[snapshot " + r.root(want) + "]"
				}
				if got := r.reports(); got != test.want {
					t.Fatalf("got %s, want %s", got, test.want)
				}
				if i := r.View().Snapshot(ref).Import; test.says != "" && !strings.Contains(i.Message, test.says) {
					t.Errorf("says %q, want %q", i.Message, test.says)
				}
			})
		})
	}
}

// An import whose resource is deleted is canceled without a report.
func TestDeletedImportIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tries := newRig(t), atomic.Int32{}
		r.fetch = func(*gallery.Import) (File, error) { tries.Add(1); return nil, errors.New("down") }
		r.snapshot(gallery.Import{ID: imp1, URI: "https://a.test/x"})
		defer r.start()()
		within(time.Second)
		r.Do(&command.SnapshotDelete{Ref: ref})
		synctest.Wait()
		n := tries.Load()
		within(2 * time.Hour)
		if got := r.reports(); got != "[]" || tries.Load() != n {
			t.Errorf("reports %s, %d tries after the end", got, tries.Load()-n)
		}
	})
}

// If a node stopped after the upload was complete, the next attempt only sends the report.
func TestResumesAfterACompleteUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tries := newRig(t), atomic.Int32{}
		r.fetch = func(*gallery.Import) (File, error) { tries.Add(1); return of(content(512)) }
		r.snapshot(gallery.Import{ID: imp1, URI: "https://a.test/x"})
		r.Before = func(c command.Command) {
			if _, ok := c.(*command.SnapshotComplete); ok {
				r.Fail = gallery.ErrNoLeader
			}
		}
		stop := r.start()
		synctest.Wait()
		stop()
		r.Before, r.Fail = nil, nil
		defer r.start()()
		synctest.Wait()
		if got := r.reports(); tries.Load() != 2 || len(r.requests) != 1 || got != "[snapshot "+r.root(content(512))+"]" {
			t.Errorf("%d fetches, reports %s", tries.Load(), got)
		}
	})
}

// Data from before and after a change of the source is never mixed.
func TestASourceThatChangesBetweenTries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, tries, now := newRig(t), 0, content(1<<20+512)
		r.fetch = func(*gallery.Import) (File, error) {
			if tries++; tries > 2 {
				return of(now)
			}
			before := bytes.Clone(now)
			before[7]++
			f, err := of(before)
			return broken{f.(file)}, err
		}
		r.snapshot(gallery.Import{ID: imp1, URI: "https://a.test/x"})
		defer r.start()()
		within(time.Minute)
		if got := r.reports(); got != "[snapshot "+r.root(now)+"]" {
			t.Errorf("got %s, want the root of the bytes as they are now", got)
		}
		if len(r.requests) != 2 {
			t.Errorf("%d uploads, want one for each state of the source", len(r.requests))
		}
	})
}

// Exactly one live node runs each import, and another one takes over from a dead node.
func TestOneLiveNodeRunsEachImport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tries, dead, other := map[gallery.NodeID]int{}, map[gallery.NodeID]bool{}, controllertest.Node(2)
		v := controllertest.NewCluster(t, time.Now, 2, command.CurrentVersion).View()
		loops := map[gallery.NodeID]*Loop{}
		for _, n := range []gallery.NodeID{self, other} {
			loops[n] = New(Options{Self: n, Region: here, Nodes: controllertest.Liveness(func(id gallery.NodeID) bool { return !dead[id] })})
		}
		for i := range 100 {
			id := gallery.ImportID(fmt.Sprint(i))
			for n, l := range loops {
				if l.mine(v, id) {
					tries[n]++
				}
			}
		}
		if tries[self]+tries[other] != 100 || tries[self] < 20 || tries[other] < 20 {
			t.Errorf("shares: %v", tries)
		}
		dead[other] = true
		for i := range 100 {
			if !loops[self].mine(v, gallery.ImportID(fmt.Sprint(i))) {
				t.Errorf("import %d is assigned to no node", i)
			}
		}
	})
}
