package agent

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"loggia/testing/harness/scale"
	"loggia/testing/harness/seeded"
)

// killAt runs the agent and kills it at the n-th point before, in or after a call. It returns that point, or "" if the
// run had fewer. After the kill, calls have no effect, and neither do changes of the journal.
func (h *host) killAt(n int) (point string) {
	ctx, cancel := context.WithCancel(h.t.Context())
	defer cancel()
	path := filepath.Join(h.state, "journal.json")
	var journal []byte
	h.hook = func(_ context.Context, call string) error {
		if n--; n == 0 {
			point = call
			journal, _ = os.ReadFile(path)
			cancel()
		}
		return ctx.Err()
	}
	err := h.run(ctx, true)
	if h.hook = nil; point == "" {
		h.must(err)
	} else {
		h.must(os.WriteFile(path, journal, 0o600))
	}
	return point
}

// TestKillAtEveryStep also changes the cluster while the agent is dead, since a repeated step hides many faults.
// The quick run kills at every third point, and its seed chooses the first.
func TestKillAtEveryStep(t *testing.T) {
	random, stride := seeded.Rand(t), scale.Of(3, 1)
	if testing.Short() {
		stride = 8
	}
	release := func(h *host) { h.release("3.0.0") }
	revoke := func(h *host) { h.revoke("2.0.0", "1.0.0") }
	for name, tc := range map[string]struct {
		change, whileDead func(*host)
		want              []string // any of them
	}{
		"release": {release, func(*host) {}, []string{"2.0.0 3.0.0*"}},
		"release, then revoke": {release, func(h *host) { h.revoke("3.0.0", "") },
			[]string{"2.0.0*", "2.0.0* 3.0.0(blocked)", "2.0.0 3.0.0(blocked)"}},
		"release, then another": {release, func(h *host) { h.release("4.0.0") }, []string{"2.0.0 4.0.0*", "3.0.0 4.0.0*"}},
		"rollback":              {func(h *host) { h.move(stable, "1.0.0") }, func(*host) {}, []string{"1.0.0* 2.0.0"}},
		"revoke":                {revoke, func(*host) {}, []string{"1.0.0* 2.0.0(blocked)"}},
		"revoke, then undo":     {revoke, func(h *host) { h.undo("2.0.0") }, []string{"1.0.0 2.0.0*"}},
	} {
		for _, randomIDs := range []bool{false, true} {
			if randomIDs && !strings.HasPrefix(name, "release") { // the others plan nothing
				continue
			}
			for n, point := 1+random.IntN(stride), "first"; point != ""; n += stride {
				test(t, func(h *host) {
					h.randomIDs, h.images[0].Keep, h.images[0].Check = randomIDs, 2, h.check
					h.install("1.0.0", "2.0.0")
					tc.change(h)
					point = h.killAt(n)
					tc.whileDead(h)
					h.once()
					got := h.listing()
					if strings.HasSuffix(name, "then revoke") { // nothing is pruned while no version is offered
						got = strings.TrimPrefix(strings.TrimPrefix(got, "1.0.0 "), "1.0.0(partial) ")
					}
					if !slices.Contains(tc.want, got) || len(h.downloads()) != 1 {
						t.Errorf("%s, killed at %q: the platform has %q, want one of %q; downloads %q", name, point, got, tc.want, h.downloads())
					}
				})
			}
		}
	}
}

func FuzzParseJournal(f *testing.F) {
	f.Add([]byte(`{"format":1,"images":{},"entries":{"k":{}},"objects":[{"id":"a","uses":{"k":{}},"disks":[{}],"complete":true}]}`))
	f.Add([]byte(`{"format":1,"images":{},"entries":{"k":null},"objects":[null]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		j, err := parseJournal(text)
		if err != nil {
			return
		}
		for key, e := range j.Entries {
			if r := (&worker{agent: &agent{journal: j}, key: key, entry: e}).report(); len(r.Versions) > len(j.Objects) {
				t.Errorf("reported %+v", r)
			}
		}
	})
}
