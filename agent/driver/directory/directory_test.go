package directory

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"loggia/agent/driver"
)

type fixture struct {
	*directory
	t     *testing.T
	owned []driver.Object
}

// withBothLinks runs fn with symbolic links, and as a user who may not create them.
func withBothLinks(t *testing.T, fn func(f *fixture)) {
	for _, symlink := range []func(string, string) error{os.Symlink, func(string, string) error { return os.ErrPermission }} {
		d, err := New(Config{Path: "."}, driver.Env{Name: "os", Channel: "stable", BaseDir: t.TempDir()})
		if err != nil {
			t.Fatal(err)
		}
		f := &fixture{directory: d.(*directory), t: t}
		f.symlink = symlink
		fn(f)
	}
}

func (f *fixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fixture) path(name string) string { return filepath.Join(f.staging.Dir, name) }

// install plans and installs a version with one disk for each content.
func (f *fixture) install(version string, contents ...string) (driver.Object, error) {
	r := driver.Release{Version: version, Published: time.Unix(1700000001, 5)}
	for i, content := range contents {
		path := f.path(fmt.Sprint(".staged", i))
		f.must(os.WriteFile(path, []byte(content), 0o644))
		defer os.Remove(path)
		r.Disks = append(r.Disks, driver.Disk{LUN: i - 1, Path: path})
	}
	o, err := f.Plan(f.t.Context(), r)
	f.must(err)
	if err = f.Install(f.t.Context(), o, r); err == nil {
		f.owned = append(f.owned, o)
	}
	return o, err
}

func (f *fixture) want(listing string) {
	f.t.Helper()
	files, err := os.ReadDir(f.staging.Dir)
	f.must(err)
	var words []string
	for _, file := range files {
		content, _ := os.ReadFile(f.path(file.Name()))
		words = append(words, file.Name()+"="+string(content))
	}
	if got := strings.Join(words, " "); got != listing {
		f.t.Fatalf("the directory has %q, want %q", got, listing)
	}
}

func (f *fixture) wantState(o driver.Object, want driver.State) {
	f.t.Helper()
	if got, err := f.Inspect(f.t.Context(), o); err != nil || got != want {
		f.t.Fatalf("%s has state %d (%v), want %d", o.ID, got, err, want)
	}
}

func TestLifeCycle(t *testing.T) {
	withBothLinks(t, func(f *fixture) {
		one, err1 := f.install("1.0.0", "a", "data")
		two, err2 := f.install("2.0.0", "b")
		f.must(errors.Join(err1, err2, f.Switch(t.Context(), &one, f.owned), f.Switch(t.Context(), &one, f.owned)))
		f.want("os-1.0.0-lun0.raw=data os-1.0.0.raw=a os-2.0.0.raw=b os-stable-lun0.raw=data os-stable.raw=a")
		f.must(os.WriteFile(f.path(".os-stable.raw.loggia-link"), []byte("left by a kill"), 0o600))
		f.must(errors.Join(f.Switch(t.Context(), &two, f.owned), os.Remove(one.Files[0])))
		f.wantState(one, driver.Partial)
		f.must(errors.Join(f.Remove(t.Context(), one), f.Remove(t.Context(), one)))
		f.wantState(one, driver.Absent)
		f.want("os-2.0.0.raw=b os-stable.raw=b")

		f.must(os.Remove(two.Files[0])) // by an administrator
		two, err2 = f.install("2.0.0", "b")
		f.must(errors.Join(err2, f.Switch(t.Context(), &two, []driver.Object{two}), os.Chmod(two.Files[0], 0o600)))
		f.wantState(two, driver.Installed)
		f.must(errors.Join(f.Switch(t.Context(), nil, f.owned), f.Withdraw(t.Context(), two)))
		f.want("")
	})
}

func TestForeignFilesAreLeftAlone(t *testing.T) {
	withBothLinks(t, func(f *fixture) {
		refused := func(err error) {
			t.Helper()
			if err == nil || !strings.Contains(err.Error(), "did not create it") {
				t.Fatalf("got %v", err)
			}
		}
		f.must(errors.Join(os.WriteFile(f.path("os-1.0.0-lun0.raw"), []byte("x"), 0o644), os.WriteFile(f.path("os-stable.raw"), []byte("y"), 0o644)))
		one, err := f.install("1.0.0", "a", "d")
		refused(err)
		f.wantState(one, driver.Absent)
		two, err := f.install("2.0.0", "b")
		f.must(err)
		refused(f.Switch(t.Context(), &two, f.owned))
		f.must(os.WriteFile(two.Files[0], []byte("z"), 0o644)) // as by a VM that boots from it
		f.wantState(two, driver.Absent)
		f.must(errors.Join(f.Switch(t.Context(), nil, f.owned), f.Remove(t.Context(), one), f.Withdraw(t.Context(), two)))
		f.want("os-1.0.0-lun0.raw=x os-2.0.0.raw=z os-stable.raw=y")
	})
}

func TestLinkOfAnEarlierFormatIsRemoved(t *testing.T) {
	withBothLinks(t, func(f *fixture) {
		raw, err := f.install("1.0.0", "raw")
		f.must(errors.Join(err, f.Switch(t.Context(), &raw, f.owned)))
		f.staging.Format = "qcow2"
		qcow2, err := f.install("1.0.0", "qcow2")
		f.must(errors.Join(err, f.Switch(t.Context(), &qcow2, f.owned), f.Remove(t.Context(), raw)))
		f.want("os-1.0.0.qcow2=qcow2 os-stable.qcow2=qcow2")
	})
}

func FuzzInventory(f *testing.F) {
	f.Add([]byte(`[{"version":"1.0.0","id":"/etc/passwd","files":["/etc/passwd"],"roots":["r"]}]`))
	f.Add([]byte(`[{"version":"/../../x","id":"/x","files":["/x"],"roots":["r"]},{}]`))
	d := &directory{staging: driver.Staging{Dir: filepath.FromSlash("/images")}, env: driver.Env{Name: "os"}}
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, o := range parseInventory(text) {
			if d.couldHavePlanned(o) && (filepath.Dir(o.ID) != d.staging.Dir || !strings.HasPrefix(filepath.Base(o.ID), "os-")) {
				t.Errorf("accepted %+v", o)
			}
		}
	})
}
