package follow

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/client"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
)

// fakeNode serves the versions of one image from a state that the test sets.
type fakeNode struct {
	mu sync.Mutex
	nodeState
}

type nodeState struct {
	position    v1.Position // zero: a release that reports none
	latest      string
	revoked     string
	undone      uint64 // of every version
	published   time.Time
	partitioned bool
	consumer    bool // a revoked version is an error
}

func at(generation, index uint64) v1.Position {
	return v1.Position{Cluster: "c", Generation: generation, Index: index}
}

func (n *fakeNode) set(s nodeState) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.nodeState = s
}

func (n *fakeNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	fail := func(kind gallery.Kind) {
		status, e := v1.FromError(kind)
		respond.JSON(w, status, v1.ErrorBody{Error: e})
	}
	var required v1.Position
	_ = required.UnmarshalText([]byte(r.Header.Get(v1.MinPositionHeader)))
	positions := n.position != v1.Position{}
	if n.partitioned && (r.URL.Query().Get("consistency") == "strong" || positions && !n.position.Includes(required)) {
		fail(gallery.ErrUnavailable) // NoLeader would be retried for 15 s
		return
	}
	if positions {
		w.Header().Set(v1.PositionHeader, n.position.String())
	}
	v := v1.Version{Name: path.Base(r.URL.Path), RevocationUndone: n.undone, Published: n.published}
	if v.Name == "latest" {
		v.Name = n.latest
	}
	v.Disks = []v1.Disk{{Root: "root of " + v.Name}}
	if v.Name == n.revoked {
		v.Revocation = &v1.Revocation{Reason: "backdoor"}
	}
	switch {
	case v.Name == "":
		fail(gallery.ErrNotFound)
	case v.Revocation != nil && n.consumer:
		fail(gallery.ErrRevoked)
	default:
		respond.JSON(w, http.StatusOK, v)
	}
}

// host runs the loop against a fakeNode.
type host struct {
	t         *testing.T
	node      *fakeNode
	access    client.Options
	file      string
	installed []string
	lastError error
}

func (h *host) client() *client.Client {
	cl, err := client.New(h.access)
	if err != nil {
		h.t.Fatal(err)
	}
	h.t.Cleanup(cl.Close)
	return cl
}

var latest = Name{Gallery: "g", Image: "i", Version: "latest"}

func (h *host) options() Options {
	return Options{Client: h.client(), Name: latest, File: h.file, Interval: time.Millisecond,
		Install: func(_ context.Context, v v1.Version, _ bool) error {
			h.installed = append(h.installed, v.Name)
			return os.WriteFile(h.file, []byte(v.Name), 0o600)
		}}
}

// restart returns a follower that knows only what is in the state file.
func restart(o Options) *follower {
	f := &follower{Options: o}
	f.saved = load(f.sidecar(""), &f.state, f.Warn)
	return f
}

// check runs one check of a new process against a state.
func (h *host) check(s nodeState) {
	h.node.set(s)
	h.lastError = restart(h.options()).update(h.t.Context())
}

var (
	released   = nodeState{position: at(1, 10), latest: "2"}
	rolledBack = nodeState{position: at(1, 20), latest: "1", revoked: "2"}
)

func TestRevokedVersionReturnsOnlyAfterAnUndo(t *testing.T) {
	other := v1.Position{Cluster: "new", Generation: 1, Index: 5}
	for name, tc := range map[string]struct {
		then    nodeState
		want    string
		refusal error
	}{
		"a site that missed it":       {nodeState{position: at(1, 15), latest: "2", partitioned: true}, "1", gallery.ErrUnavailable},
		"a site that is older still":  {nodeState{position: at(1, 5), latest: "0", partitioned: true}, "1", gallery.ErrUnavailable},
		"a site of an old release":    {nodeState{latest: "2", partitioned: true}, "1", gallery.ErrUnavailable},
		"an undo":                     {nodeState{position: at(1, 30), latest: "2", undone: 25}, "2", nil},
		"an undo at a cut-off site":   {nodeState{position: at(1, 30), latest: "2", undone: 25, partitioned: true}, "2", nil},
		"an undo without a record":    {nodeState{position: at(1, 30), latest: "2"}, "2", nil},
		"published again":             {nodeState{position: at(1, 30), latest: "2", published: time.Unix(1, 0)}, "1", gallery.ErrRevoked},
		"a restore":                   {nodeState{position: at(900, 901), latest: "2"}, "1", gallery.ErrRevoked},
		"a restore of an older undo":  {nodeState{position: at(900, 901), latest: "2", undone: 8}, "1", gallery.ErrRevoked},
		"a restore of a later undo":   {nodeState{position: at(900, 901), latest: "2", undone: 25}, "2", nil},
		"an undo after a restore":     {nodeState{position: at(900, 905), latest: "2", undone: 905}, "2", nil},
		"a release after a restore":   {nodeState{position: at(900, 905), latest: "3"}, "3", nil},
		"a data directory went back":  {nodeState{position: at(1, 15), latest: "2"}, "1", gallery.ErrRevoked},
		"a new cluster":               {nodeState{position: other, latest: "3"}, "3", nil},
		"a new cluster with the same": {nodeState{position: other, latest: "2"}, "1", gallery.ErrRevoked},
		"an undo in a new cluster":    {nodeState{position: other, latest: "2", undone: 4}, "2", nil},
	} {
		for _, consumer := range []bool{false, true} {
			h, revoked := newHost(t), rolledBack
			revoked.consumer = consumer
			h.check(released)
			h.check(revoked)
			h.check(tc.then)
			h.check(tc.then)
			if want := slices.Compact([]string{"2", "1", tc.want}); !slices.Equal(h.installed, want) || !errors.Is(h.lastError, tc.refusal) {
				t.Errorf("%s, consumer %v: installed %v with error %v; want %v and %v", name, consumer, h.installed, h.lastError, want, tc.refusal)
			}
		}
	}
}

func TestOldServersKeepARevocation(t *testing.T) {
	h := newHost(t)
	for _, s := range []nodeState{{latest: "2"}, {latest: "1", revoked: "2"}, {latest: "2", partitioned: true}, {latest: "1", revoked: "2"}, {latest: "2"}} {
		h.check(s)
	}
	if got := fmt.Sprint(h.installed); got != "[2 1 2]" {
		t.Errorf("installed %s", got)
	}
}

func TestRevocationDuringThePullIsRemembered(t *testing.T) {
	h := newHost(t)
	h.node.set(released)
	o := h.options()
	o.Install = func(context.Context, v1.Version, bool) error { return gallery.ErrRevoked }
	_ = restart(o).update(t.Context())
	if h.check(nodeState{position: at(900, 901), latest: "2"}); len(h.installed) > 0 {
		t.Errorf("installed %v after a restore", h.installed)
	}
}

func TestCommandsThatRunOnceRemember(t *testing.T) {
	h, dir := newHost(t), filepath.Join(t.TempDir(), "seen")
	for i, step := range []struct {
		state nodeState
		want  error
	}{
		{released, nil}, {rolledBack, nil},
		{nodeState{position: at(1, 15), latest: "2", partitioned: true}, gallery.ErrUnavailable},
		{nodeState{position: at(900, 901), latest: "2"}, gallery.ErrRevoked},
		{nodeState{position: v1.Position{Cluster: "new", Index: 1}, latest: "2"}, nil},
	} {
		h.node.set(step.state)
		if _, err := Resolve(t.Context(), h.client(), latest, dir, func(err error) { t.Error(err) }); !errors.Is(err, step.want) {
			t.Errorf("step %d: %v, want %v", i, err, step.want)
		}
	}
}

func TestEachVersionIsInstalledOnce(t *testing.T) {
	h := newHost(t)
	var hooks []string
	for _, version := range []string{"1", "1", "", "2", "2", "2"} {
		h.node.set(nodeState{latest: version})
		o := h.options()
		o.Hook = func(_ context.Context, v v1.Version) error {
			if hooks = append(hooks, v.Name); len(hooks) == 2 {
				return errors.New("the hook failed")
			}
			return nil
		}
		_ = restart(o).update(t.Context())
	}
	if got := fmt.Sprint(h.installed, hooks); got != "[1 2] [1 2 2]" {
		t.Errorf("installations and hooks: %s", got)
	}
}

func TestStateOfAnEarlierReleaseIsKept(t *testing.T) {
	h := newHost(t)
	f := restart(h.options())
	if err := errors.Join(os.WriteFile(h.file, nil, 0o600),
		os.WriteFile(f.sidecar(""), fmt.Appendf(nil, `{"content":"2 root of 2 ","stamp":%q,"hookDone":true}`, f.stamp()), 0o600)); err != nil {
		t.Fatal(err)
	}
	if h.check(released); len(h.installed) > 0 || h.lastError != nil {
		t.Errorf("installed %v: %v", h.installed, h.lastError)
	}
}

func TestUnwantedPartialFileIsRemoved(t *testing.T) {
	h := newHost(t)
	h.check(released)
	partial := filepath.Join(filepath.Dir(h.file), ".disk.0123456789ab.partial")
	if err := os.WriteFile(partial, []byte("of a version that did not fit"), 0o600); err != nil {
		t.Fatal(err)
	}
	h.check(released)
	if _, err := os.Stat(partial); err == nil {
		t.Error("the file is still there")
	}
}

func TestHungHook(t *testing.T) {
	for _, tc := range []struct {
		name            string
		timeout, change time.Duration // change: when latest moves
		takes, ended    time.Duration
		want            string
	}{
		{"a timeout", time.Minute, 24 * time.Hour, 9 * time.Hour, time.Minute, "--exec-timeout 1m"},
		{"a long timeout", 8 * time.Hour, time.Minute, 7 * time.Hour, 7 * time.Hour, "<nil>"},
		{"a long hook", 0, 24 * time.Hour, 3 * time.Hour, 3 * time.Hour, "<nil>"},
		{"a short hook while latest moves", 0, time.Minute, 50 * time.Minute, 50 * time.Minute, "<nil>"},
		{"a hook that blocks an update", 0, time.Minute, 9 * time.Hour, HookGrace, "replaced"},
		{"a hook that blocks a later update", 0, 115 * time.Minute, 9 * time.Hour, 2 * time.Hour, "replaced"},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newHost(t)
			h.node.set(released)
			defer time.AfterFunc(tc.change, func() { h.node.set(rolledBack) }).Stop()
			o, began := h.options(), time.Now()
			o.Interval, o.HookTimeout = 10*time.Minute, tc.timeout
			o.Hook = func(ctx context.Context, _ v1.Version) error { return backoff.Sleep(ctx, tc.takes) }
			err := restart(o).update(t.Context())
			if took := time.Since(began).Round(time.Minute); took != tc.ended || !strings.Contains(fmt.Sprint(err), tc.want) {
				t.Errorf("%s: ended after %s with %v; want %s and %s", tc.name, took, err, tc.ended, tc.want)
			}
		})
	}
}

func TestUnreadableStateIsNotSilentlyEmpty(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state")
	var warnings []error
	for _, next := range []string{"{}", "{", ""} { // at first the file is missing
		load(path, new(Memory), func(err error) { warnings = append(warnings, err) })
		if err := os.WriteFile(path, []byte(next), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if len(warnings) != 1 || !errors.Is(warnings[0], ErrForgotten) {
		t.Errorf("got %v, want one warning for the corrupt file", warnings)
	}
}
