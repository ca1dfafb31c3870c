package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"loggia/agent/driver"
	v1 "loggia/api/v1"
)

func (h *host) retiredReports() (reports []v1.ImageReport) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.report.RetiredImages
}

func TestFallbackToAKeptVersion(t *testing.T) {
	for _, call := range []string{"download 2.0.0", "install i-2.0.0", "check 2.0.0"} {
		test(t, func(h *host) {
			h.images[0].Check = h.check
			h.publish("g/i/2.0.0", "2.0.0")
			h.install("1.0.0", "4.0.0", "3.0.0") // 4.0.0 was rolled back
			h.on(call, fail(errBroken))
			h.revoke("3.0.0", "2.0.0")
			h.onceFails("broken")
			if r := h.reported(); !strings.HasPrefix(h.listing(), "1.0.0* ") || r.Current != "1.0.0" || r.Target != "2.0.0" || r.Error == "" {
				t.Errorf("%s fails: the platform has %q; reported %+v", call, h.listing(), r)
			}
			h.on("", nil)
			h.once()
			h.want("1.0.0 2.0.0* 3.0.0(blocked) 4.0.0")
		})
	}
}

func TestRemovedEntryIsStillWithdrawn(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0", "2.0.0")
		h.images = []Image{h.image("g/other/stable")}
		h.start()
		if r := h.retiredReports(); len(r) != 1 || !r[0].Retired || len(r[0].Versions) != 2 || r[0].LastError != "" || len(h.report.Images) != 1 {
			t.Fatalf("reported %+v", h.report)
		}
		h.revoke("1.0.0", "")
		h.settle()
		h.want("1.0.0(blocked) 2.0.0*")
		h.on("withdraw i-2.0.0", fail(errBroken))
		h.revoke("2.0.0", "")
		h.delete("2.0.0")
		h.settle()
		if r := h.retiredReports(); len(r) != 1 || !strings.Contains(r[0].Error, "broken") {
			t.Fatalf("reported %+v", r)
		}
		h.on("", nil)
		h.sleep(time.Minute)
		h.want("1.0.0(blocked) 2.0.0(blocked)")
		if r := h.retiredReports(); len(r) != 0 {
			t.Errorf("reported %+v", r)
		}
	})
}

// Release 0.4.0 stored no definitions.
func TestRemovedEntryWithoutItsSettings(t *testing.T) {
	test(t, func(h *host) {
		h.images[0].Definition = ""
		h.install("1.0.0")
		h.publish("g/other/1.0.0", "other")
		h.move("g/other/stable", "1.0.0")
		h.images = []Image{h.image("g/other/stable")}
		h.once()
		h.revoke("1.0.0", "")
		h.onceFails("add its entry again")
		if r := h.retiredReports(); len(r) != 1 || r[0].Versions[0].Withdrawn {
			t.Errorf("reported %+v", r)
		}
		h.release("2.0.0")
		h.move("g/i/canary", "2.0.0")
		h.images = append(h.images, h.image("g/i/canary")) // it has the same name and driver
		h.once()
		h.want("1.0.0(blocked) 2.0.0* other*")
	})
}

func TestMoveToAnotherChannel(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0")
		h.move("g/i/canary", "1.0.0")
		h.images = []Image{h.image("g/i/canary")}
		h.once()
		h.want("1.0.0**")
		h.revoke("1.0.0", "")
		h.once()
		h.want("1.0.0(blocked)")
	})
}

func TestMoveToAnotherGallery(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0")
		h.publish("new/i/1.0.0", "new")
		h.move("new/i/stable", "1.0.0")
		h.images = []Image{h.image("new/i/stable")}
		h.once()
		h.want("1.0.0 new*")
		h.start()
		h.revoke("1.0.0", "")
		h.settle()
		h.want("1.0.0(blocked) new*")
		h.wantCalls("switch ", 3) // none by the retired name
	})
}

func TestVersionsBeyondTheReportAreSent(t *testing.T) {
	a := &agent{changed: make(chan struct{}), Options: Options{Images: []Image{{Gallery: "g", Image: "i", Channel: "stable"}}}}
	key := a.Images[0].Key()
	a.journal.Entries = map[string]*entry{key: {}}
	for i := range v1.MaxReportVersions + 1 {
		o := &object{Complete: true, Disks: []diskFile{{Root: "root"}}, Uses: map[string]use{key: {}}}
		o.ID, o.Release.Version = fmt.Sprint(i), fmt.Sprint("1.0.", i)
		a.journal.Objects = append(a.journal.Objects, o)
	}
	a.Log = slog.New(slog.DiscardHandler)
	a.workers = []*worker{newWorker(a, a.Images[0])}
	a.publishReport()
	if want := []v1.RevokedVersion{{Follow: stable, Version: "1.0.0", Root: "root"}}; !slices.Equal(a.unlistedVersions(), want) {
		t.Errorf("unlisted: %v", a.unlistedVersions())
	}
}

type locatingDriver struct{ driver.Driver }

func (locatingDriver) Locate(version string) driver.Object {
	return driver.Object{Version: version, ID: "i-" + version}
}

func TestLostStateWithoutAdoptionFails(t *testing.T) {
	test(t, func(h *host) {
		h.images[0].Driver = locatingDriver{h.images[0].Driver}
		h.install("1.0.0")
		h.must(os.RemoveAll(h.state))
		h.revoke("1.0.0", "")
		h.onceFails("version 1.0.0 is revoked and i-1.0.0 exists")
		h.locked(func() { clear(h.objects) })
		h.once()
	})
}

// findingDriver finds objects of release 0.4.0, which have no roots.
type findingDriver struct {
	driver.Driver
	found []driver.Found
}

func (d findingDriver) Find(_ context.Context, known []driver.Object) ([]driver.Found, error) {
	return slices.DeleteFunc(slices.Clone(d.found), func(f driver.Found) bool {
		return slices.ContainsFunc(known, func(o driver.Object) bool { return o.ID == f.ID })
	}), nil
}

func TestOnlyTheFilesOwnFaultIsDamage(t *testing.T) {
	for err, want := range map[error]bool{nil: false, errors.New("wrong digest"): true, syscall.EIO: true,
		&os.PathError{Op: "open", Err: syscall.EMFILE}: false} {
		if isDamage(err) != want {
			t.Errorf("%v: want %v", err, want)
		}
	}
}

func TestAdoptionWithoutRoots(t *testing.T) {
	test(t, func(h *host) {
		h.randomIDs = true
		h.install("1.0.0", "2.0.0")
		h.must(os.RemoveAll(h.state))
		found := func(image string) {
			h.images[0].Driver = findingDriver{h.images[0].Driver, []driver.Found{
				{Object: driver.Object{Version: "1.0.0", ID: "i-1.0.0#1", Image: image}},
				{Object: driver.Object{Version: "2.0.0", ID: "i-2.0.0#2", Image: image}, Current: true}}}
		}
		found("other/i")
		h.revoke("2.0.0", "")
		h.onceFails(`is current, but is version "2.0.0" of "other/i"`)
		found("G/i")
		h.once()
		h.want("1.0.0 2.0.0(blocked)")
		h.move(stable, "1.0.0")
		h.once()
		h.want("1.0.0 1.0.0* 2.0.0(blocked)")
	})
}

// withFiles runs a test with the directory driver, and versions whose content is their number.
func withFiles(t *testing.T, fn func(h *host, dir string)) {
	test(t, func(h *host) {
		dir := t.TempDir()
		h.contents = map[string]string{}
		h.images[0].DriverName, h.images[0].Definition = "directory", dir
		var err error
		h.images[0].Driver, err = h.OpenDriver(h.images[0])
		h.must(err)
		for _, number := range []string{"1.0.0", "2.0.0", "3.0.0"} {
			path := filepath.Join(t.TempDir(), "disk")
			h.must(os.WriteFile(path, []byte(number), 0o600))
			root, err := diskFile{Path: path, Format: "raw"}.contentRoot(h.t.Context(), h.budget)
			h.must(err)
			h.contents[root] = number
			h.publish("g/i/"+number, root)
			if number != "3.0.0" {
				h.move(stable, number)
				h.once()
			}
		}
		fn(h, dir)
	})
}

func (h *host) wantFiles(dir, want string) {
	h.t.Helper()
	paths, _ := filepath.Glob(filepath.Join(dir, "i-*"))
	var words []string
	for _, path := range paths {
		content, _ := os.ReadFile(path)
		words = append(words, strings.TrimSuffix(filepath.Base(path), ".raw")+"="+string(content))
	}
	if got := strings.Join(words, " "); got != want {
		h.t.Fatalf("the directory has %q, want %q", got, want)
	}
}

// damage changes a file as a bad disk does.
func (h *host) damage(path string) {
	info, err := os.Stat(path)
	h.must(err)
	h.must(os.WriteFile(path, []byte("XXXXX"), 0o600))
	h.must(os.Chtimes(path, time.Time{}, info.ModTime()))
}

func TestDamagedFileNeverBecomesCurrent(t *testing.T) {
	for name, change := range map[string]func(*host){
		"rollback":   func(h *host) { h.move(stable, "1.0.0") },
		"revocation": func(h *host) { h.revoke("2.0.0", "1.0.0") },
	} {
		withFiles(t, func(h *host, dir string) {
			h.damage(filepath.Join(dir, "i-1.0.0.raw"))
			change(h)
			h.once()
			if content, _ := os.ReadFile(filepath.Join(dir, "i-stable.raw")); string(content) != "1.0.0" {
				t.Errorf("after a %s, the link leads to %q", name, content)
			}
		})
	}
	withFiles(t, func(h *host, dir string) {
		h.damage(filepath.Join(dir, "i-1.0.0.raw"))
		h.images[0].Check = func(context.Context, driver.Release) error { return errBroken }
		h.revoke("2.0.0", "3.0.0")
		h.onceFails("broken")
		h.wantFiles(dir, "i-1.0.0=XXXXX i-3.0.0=3.0.0")
	})
}

func TestFilesAreAdoptedAfterALostState(t *testing.T) {
	withFiles(t, func(h *host, dir string) {
		h.must(os.RemoveAll(h.state))
		h.once()
		h.wantReport("current=2.0.0 target= held=[2.0.0 1.0.0]", "")
		h.wantCalls("download", 2)

		h.must(os.RemoveAll(h.state))
		h.damage(filepath.Join(dir, "i-2.0.0.raw"))
		h.once()
		h.wantFiles(dir, "i-1.0.0=1.0.0 i-2.0.0=2.0.0 i-stable=2.0.0")

		h.must(os.RemoveAll(h.state))
		h.revoke("2.0.0", "")
		h.delete("2.0.0")
		h.onceFails(stable)
		h.wantFiles(dir, "i-1.0.0=1.0.0")
	})
}

// The files of release 0.4.0 are in no inventory.
func TestFilesWithoutAnInventory(t *testing.T) {
	withFiles(t, func(h *host, dir string) {
		inventory := filepath.Join(dir, ".i-stable.json")
		h.must(os.Remove(inventory))
		h.once()
		h.must(os.RemoveAll(h.state))
		h.once()
		h.must(os.RemoveAll(h.state))
		h.must(os.Remove(inventory))
		h.revoke("2.0.0", "")
		h.onceFails("i-stable.raw exists, but this agent did not create it")
	})
}

func TestMovedStateLeavesNoDownloads(t *testing.T) {
	test(t, func(h *host) {
		h.install("1.0.0")
		moved := filepath.Join(stateDir(t), "moved")
		h.must(os.Rename(h.state, moved))
		h.state = moved
		h.install("2.0.0")
		h.want("1.0.0 2.0.0*")
		if files := h.downloads(); !slices.Equal(files, []string{"2.0.0"}) {
			t.Errorf("the downloads are %q", files)
		}
	})
}
