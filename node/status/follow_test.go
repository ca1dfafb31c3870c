package status

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/nodetest"
)

// A single change is sent at once. A burst of changes is sent as one event.
func TestChangesAreSentAtOnce(t *testing.T) {
	for after, want := range map[time.Duration]time.Duration{0: minEventInterval, 10 * time.Millisecond: minEventInterval, minEventInterval: minEventInterval, 300 * time.Millisecond: 300 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			s := state.New()
			looked := time.Now()
			v, watch := s.View().Watched()
			v.AllVersions()
			time.AfterFunc(after, func() {
				tx := s.Begin(1, 1, time.Time{})
				state.Put(tx, &gallery.ImageVersion{Ref: gallery.VersionRef{Version: gallery.Version{Major: 1}}})
				if err := tx.Commit(); err != nil {
					t.Error(err)
				}
			})
			if err := waitForChange(t.Context(), watch, time.Second, looked.Add(minEventInterval)); err != nil {
				t.Fatal(err)
			}
			if took := time.Since(looked); took != want {
				t.Errorf("a change after %v was sent after %v, want %v", after, took, want)
			}
		})
	}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		v, watch := state.New().View().Watched()
		v.AllVersions()
		if err := waitForChange(t.Context(), watch, time.Second, began); err != nil || time.Since(began) != time.Second {
			t.Errorf("without a change %v, %v, want a second", time.Since(began), err)
		}
	})
}

// aged is a stale state with at most one version.
type aged struct {
	resource.Reads
	age time.Duration
	row *gallery.ImageVersion
}

func (a aged) Barrier(context.Context, string) (time.Duration, bool, error) {
	return a.age, a.age > 0, nil
}

func (a aged) FindMetadata(context.Context, *state.View, string, string, string, gallery.RegionName) (*gallery.ImageVersion, error) {
	if a.row == nil {
		return nil, &gallery.Error{Kind: gallery.ErrNotFound}
	}
	return a.row, nil
}

// With a stale state, the stream begins with the state's age, "latest" is resolved to its number, and a missing version
// is reported as unavailable instead of not found.
func TestStaleStateIsReported(t *testing.T) {
	row := &gallery.ImageVersion{Ref: gallery.VersionRef{ImageRef: gallery.ImageRef{GalleryRef: gallery.GalleryRef{Gallery: "g"}, Image: "i"}, Version: gallery.Version{Major: 1}}}
	s := state.New()
	tx := s.Begin(1, 1, time.Time{})
	state.Put(tx, row)
	other := *row // of another tenant, with the same name
	other.Ref.Subscription = "other"
	state.Put(tx, &other)
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	board := func(m aged) *Board {
		return New(Options{Barrier: m, Versions: m, State: nodetest.State(s.View), Transfers: &Transfers{Own: NewRegistry(steady.System{}), Clock: steady.System{}}, Clock: steady.System{}})
	}
	for _, age := range []time.Duration{0, 90 * time.Second} {
		var got []v1.Event
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		err := board(aged{age: age, row: row}).Follow(ctx, "g/i/latest", func(e v1.Event) error {
			got = append(got, e)
			return nil
		})
		if !errors.Is(err, context.DeadlineExceeded) || len(got) != 2 || got[0].StateAge != age.Seconds() || got[1].Key != "g/i/1.0.0" {
			t.Errorf("%v: %+v, %v", age, got, err)
		}
	}
	for age, want := range map[time.Duration]error{0: gallery.ErrNotFound, time.Minute: gallery.ErrUnavailable} {
		if err := board(aged{age: age}).Follow(t.Context(), "g/i/1.0.0", nil); !errors.Is(err, want) {
			t.Errorf("what a state of %v lacks: %v, want %v", age, err, want)
		}
	}
}

// agedOnce is stale at the first read barrier only.
type agedOnce struct {
	resource.Reads
	calls int
}

func (a *agedOnce) Barrier(context.Context, string) (time.Duration, bool, error) {
	a.calls++
	return time.Minute, a.calls == 1, nil
}

func TestBusyStreamReportsThatItsStateIsCurrentAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := state.New()
		b := New(Options{Barrier: &agedOnce{}, Transfers: &Transfers{Clock: steady.System{}}, State: nodetest.State(s.View), Clock: steady.System{}})
		ctx, cancel := context.WithTimeout(t.Context(), keepAliveInterval/2)
		defer cancel()
		time.AfterFunc(time.Second, func() {
			tx := s.Begin(1, 1, time.Time{})
			state.Put(tx, &gallery.ImageVersion{Ref: gallery.VersionRef{ImageRef: gallery.ImageRef{GalleryRef: gallery.GalleryRef{Gallery: "g"}, Image: "i"}}})
			if err := tx.Commit(); err != nil {
				t.Error(err)
			}
		})
		var got []v1.Event
		err := b.Follow(ctx, "", func(e v1.Event) error {
			got = append(got, e)
			return nil
		})
		if len(got) != 3 || got[0].StateAge != 60 || got[1] != (v1.Event{Type: "hello"}) || got[2].Type != "version" {
			t.Errorf("want a stale hello, a current one and the version: %+v, %v", got, err)
		}
	})
}
