package agent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/agent/driver"
	"loggia/agent/driver/directory"
	"loggia/api/client"
	"loggia/diskformat"
	"loggia/internal/budget"
)

const (
	stable     = "g/i/stable"
	hostMemory = 64 << 20
)

// host is an agent's machine, with a platform in memory.
type host struct {
	*fakeCluster
	t      *testing.T
	state  string
	images []Image
	budget *budget.Budget

	lock      sync.Mutex
	objects   map[string]*fakeObject
	current   map[string]string // NAME-CHANNEL -> ID
	calls     []string          // such as "install i-1.0.0"
	plans     int
	contents  map[string]string // of downloads, by root; the default is the root itself
	randomIDs bool              // as on Glance and Proxmox
	// hook runs before and after each call, and in the middle of those that take two steps. Its error fails the call.
	hook func(ctx context.Context, call string) error
}

type fakeObject struct {
	content          string
	partial, blocked bool
}

// test runs fn in virtual time, with a host that follows g/i/stable.
func test(t *testing.T, fn func(h *host)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := &host{fakeCluster: newCluster(t), t: t, state: stateDir(t), objects: map[string]*fakeObject{}, current: map[string]string{}}
		h.budget = budget.New(budget.Limits{Memory: hostMemory, Cores: 2})
		h.images = []Image{h.image(stable)}
		fn(h)
	})
}

// stateDir prefers memory, because the tests sync the journal thousands of times.
func stateDir(t *testing.T) string {
	dir, err := os.MkdirTemp("/dev/shm", "loggia-agent-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (h *host) image(follow string) Image {
	n := strings.Split(follow, "/")
	return Image{Gallery: n[0], Image: n[1], Channel: n[2], Name: n[1], DriverName: "fake", Definition: "fake",
		Driver: &fakeDriver{h, n[1], n[2]}}
}

func (h *host) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *host) locked(fn func()) {
	h.lock.Lock()
	defer h.lock.Unlock()
	fn()
}

// on makes a call run fn first. It replaces any earlier hook.
func (h *host) on(call string, fn func(context.Context) error) {
	h.locked(func() {
		h.hook = func(ctx context.Context, name string) error {
			if name == call {
				return fn(ctx)
			}
			return nil
		}
	})
}

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// call runs the steps of a call, with the hook between them.
func (h *host) call(ctx context.Context, name string, steps ...func()) error {
	var hook func(context.Context, string) error
	h.locked(func() { hook, h.calls = h.hook, append(h.calls, name) })
	for i := 0; ; i++ {
		if hook != nil {
			if err := hook(ctx, name+strings.Repeat("+", i)); err != nil {
				return err
			}
		}
		if i == len(steps) {
			return nil
		}
		h.locked(steps[i])
	}
}

func (h *host) count(prefix string) (n int) {
	h.locked(func() {
		for _, call := range h.calls {
			if strings.HasPrefix(call, prefix) {
				n++
			}
		}
	})
	return n
}

func (h *host) Download(ctx context.Context, q Download) error {
	share, err := q.Budget.Join(ctx, 1<<20)
	if err != nil {
		return err
	}
	defer share.Close()
	partial := filepath.Join(filepath.Dir(q.Path), "."+filepath.Base(q.Path)+".partial")
	return h.call(ctx, "download "+q.Disk.Root, func() {
		seed, _ := os.ReadFile(q.Seed.Path)
		h.calls = append(h.calls, fmt.Sprintf("seed %q for %s", seed, q.Disk.Root))
		if old, err := os.ReadFile(q.Spare); err == nil && os.Rename(q.Spare, partial) == nil {
			h.calls = append(h.calls, fmt.Sprintf("overwrite %s with %s", old, q.Disk.Root))
		}
		_ = os.WriteFile(partial, []byte(cmp.Or(h.contents[q.Disk.Root], q.Disk.Root)), 0o600)
	}, func() { _ = os.Rename(partial, q.Path) })
}

func (h *host) check(ctx context.Context, r driver.Release) error {
	if _, err := os.Stat(r.Disks[0].Path); err != nil {
		h.t.Errorf("the check has no file: %v", err)
	}
	return h.call(ctx, "check "+r.Version)
}

func (h *host) run(ctx context.Context, once bool) error {
	cl, err := client.New(h.access)
	h.must(err)
	defer cl.Close()
	return Run(ctx, Options{Client: cl, State: h.state, Images: h.images, Downloader: h, Once: once, Retired: h, Budget: h.budget})
}

// OpenDriver implements DriverOpener. A definition is fake, or the path of a directory.
func (h *host) OpenDriver(image Image) (driver.Driver, error) {
	if image.DriverName == "fake" {
		return &fakeDriver{h, image.Name, image.Channel}, nil
	}
	return directory.New(directory.Config{Path: image.Definition}, driver.Env{Name: image.Name, Channel: image.Channel})
}

// once runs the agent with --once, and requires success.
func (h *host) once() {
	h.t.Helper()
	h.must(h.run(h.t.Context(), true))
}

func (h *host) onceFails(text string) {
	h.t.Helper()
	if err := h.run(h.t.Context(), true); err == nil || !strings.Contains(err.Error(), text) {
		h.t.Fatalf("got %v, want an error with %q", err, text)
	}
}

// start runs the agent until the test ends.
func (h *host) start() {
	done := make(chan error)
	go func() { done <- h.run(h.t.Context(), false) }()
	h.t.Cleanup(func() { h.must(<-done) })
	h.settle()
}

// settle gives the agent the time in which it must notice a change.
func (h *host) settle() { h.sleep(2 * time.Second) }

func (h *host) sleep(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// install releases versions one by one, each followed by a run.
func (h *host) install(numbers ...string) {
	h.t.Helper()
	for _, number := range numbers {
		h.release(number)
		h.once()
	}
}

// listing describes the platform: the objects' content, with * for each name that has it as current.
func (h *host) listing() string {
	var words []string
	h.locked(func() {
		for id, o := range h.objects {
			word := o.content
			for current := range maps.Values(h.current) {
				if current == id {
					word += "*"
				}
			}
			if o.blocked {
				word += "(blocked)"
			}
			if o.partial {
				word += "(partial)"
			}
			words = append(words, word)
		}
	})
	slices.Sort(words)
	return strings.Join(words, " ")
}

func (h *host) want(listing string) {
	h.t.Helper()
	if got := h.listing(); got != listing {
		h.t.Fatalf("the platform has %q, want %q\ncalls: %q", got, listing, h.calls)
	}
}

func (h *host) wantCalls(prefix string, n int) {
	h.t.Helper()
	if got := h.count(prefix); got != n {
		h.t.Fatalf("%d calls of %s, want %d: %q", got, prefix, n, h.calls)
	}
}

// wantReport compares the last report, as in "current=1.0.0 target= held=[1.0.0 2.0.0!]", where ! is withdrawn.
func (h *host) wantReport(want, errorText string) {
	h.t.Helper()
	r := h.reported()
	var held []string
	for _, v := range r.Versions {
		held = append(held, v.Version+map[bool]string{true: "!"}[v.Withdrawn])
	}
	got := fmt.Sprintf("current=%s target=%s held=%v", r.Current, r.Target, held)
	if got != want || !strings.Contains(r.Error, errorText) || errorText == "" && r.Error != "" {
		h.t.Fatalf("reported %s with error %q, want %s with %q", got, r.Error, want, errorText)
	}
}

// downloads returns the content of the files in the staging directory.
func (h *host) downloads() (contents []string) {
	paths, _ := filepath.Glob(filepath.Join(h.state, "downloads", "*"))
	for _, path := range paths {
		content, _ := os.ReadFile(path)
		contents = append(contents, string(content))
	}
	slices.Sort(contents)
	return contents
}

// fakeDriver fails the test if the agent breaks the contract of driver.Driver.
type fakeDriver struct {
	*host
	name, channel string
}

func (d *fakeDriver) Staging() driver.Staging { return driver.Staging{Format: diskformat.Raw} }

func (d *fakeDriver) Plan(ctx context.Context, r driver.Release) (driver.Object, error) {
	o := driver.Object{Version: r.Version, ID: d.name + "-" + r.Version}
	err := d.call(ctx, "plan "+o.ID, func() {
		if d.plans++; d.randomIDs {
			o.ID += fmt.Sprint("#", d.plans)
		}
	})
	return o, err
}

func (d *fakeDriver) Install(ctx context.Context, o driver.Object, r driver.Release) error {
	var contents []string
	for _, disk := range r.Disks {
		content, err := os.ReadFile(disk.Path)
		if err != nil {
			return err
		}
		contents = append(contents, string(content))
	}
	return d.call(ctx, "install "+o.ID, func() {
		if d.objects[o.ID] != nil {
			d.t.Errorf("%s is installed over an existing object", o.ID)
		}
		d.objects[o.ID] = &fakeObject{content: strings.Join(contents, "+"), partial: true}
	}, func() { d.objects[o.ID].partial = false })
}

func (d *fakeDriver) Inspect(ctx context.Context, o driver.Object) (state driver.State, err error) {
	err = d.call(ctx, "inspect "+o.ID, func() {
		if found := d.objects[o.ID]; found != nil {
			state = map[bool]driver.State{true: driver.Partial, false: driver.Installed}[found.partial]
		}
	})
	return state, err
}

func (d *fakeDriver) Switch(ctx context.Context, to *driver.Object, owned []driver.Object) error {
	key, id := d.name+"-"+d.channel, ""
	if to != nil {
		id = to.ID
	}
	return d.call(ctx, "switch "+id, func() {
		old := d.current[key]
		if d.objects[old] != nil && !slices.ContainsFunc(owned, func(o driver.Object) bool { return o.ID == old }) {
			d.t.Errorf("the current object %s is not among %v", old, owned)
		}
		if old != id {
			delete(d.current, key)
		}
	}, func() {
		if o := d.objects[id]; to != nil && (o == nil || o.partial) {
			d.t.Errorf("switch to %s, which is not installed", id)
		} else if to != nil {
			d.current[key], o.blocked = id, false
		}
	})
}

func (d *fakeDriver) requireNotCurrent(id string) {
	if slices.Contains(slices.Collect(maps.Values(d.current)), id) {
		d.t.Errorf("%s is withdrawn or removed while it is current: %q", id, d.calls)
	}
}

func (d *fakeDriver) Withdraw(ctx context.Context, o driver.Object) error {
	return d.call(ctx, "withdraw "+o.ID, func() {
		d.requireNotCurrent(o.ID)
		d.objects[o.ID].blocked = true
	})
}

func (d *fakeDriver) Remove(ctx context.Context, o driver.Object) error {
	return d.call(ctx, "remove "+o.ID, func() {
		d.requireNotCurrent(o.ID)
		d.objects[o.ID].partial = true
	}, func() { delete(d.objects, o.ID) })
}
