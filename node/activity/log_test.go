package activity

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/activity/destination"
	"loggia/node/nodetest"
	"loggia/testing/harness/seeded"
)

// testLog is a Log on a real state machine.
type testLog struct {
	*Log
	t       testing.TB
	mu      sync.Mutex
	machine *machine.Machine
}

func newTestLog(t testing.TB) *testLog {
	archive := ArchiveIn(t.TempDir())
	m := machine.NewWithArchive(archive)
	return &testLog{t: t, machine: m, Log: &Log{State: m, Archive: archive, Peers: copies{}, Clock: steady.System{}, Logger: slog.New(slog.DiscardHandler)}}
}

func (l *testLog) report(_ context.Context, c command.Command) (command.Result, error) {
	l.apply(c)
	return command.Result{}, nil
}

func (l *testLog) apply(c command.Command) {
	l.mu.Lock()
	defer l.mu.Unlock()
	entry, err := command.Encode(command.Header{Time: l.Clock.Now()}, c)
	if result, ok := l.machine.Apply(l.State.View().Index()+1, 1, entry).(command.Result); !ok || result.Err != nil {
		l.t.Errorf("%s: %v, %v", c.Kind(), err, result.Err)
	}
}

// fill appends events, one per minute up to now.
func (l *testLog) fill(n int) []gallery.Event {
	events := make([]gallery.Event, n)
	for i := range events {
		events[i] = gallery.Event{Sequence: uint64(i + 1), Time: l.Clock.Now().Add(time.Duration(i-n) * time.Minute),
			Category: gallery.CategoryDataAccess, Resource: fmt.Sprintf("/s/%d/G/%d", i%3, i%13), Caller: fmt.Sprint("user", i%2)}
	}
	for batch := range slices.Chunk(events, 100) {
		l.apply(&command.ActivityReport{Events: batch})
	}
	return events
}

func (l *testLog) all(q v1.ActivityQuery, visible ...string) (events []gallery.Event) {
	for {
		page, err := l.Query(l.t.Context(), q, visible)
		if err != nil {
			l.t.Fatal(err)
		}
		if events, q.Cursor = append(events, page.Value...), page.Next; page.Next == 0 {
			return events
		}
	}
}

func TestQueryMatchesAFullScan(t *testing.T) {
	l, random := newTestLog(t), rand.New(rand.NewPCG(seeded.Seed(t), 0))
	events := l.fill(2500)
	if n := len(l.State.View().RecentEvents()); n != 2500%gallery.EventsPerSegment {
		t.Errorf("%d events are still in memory", n)
	}
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	for range 40 {
		from, to, visible := random.IntN(1250), 1250+random.IntN(1250), pick("/s", "/s/1", "/s/2")
		q := v1.ActivityQuery{Scope: pick("", "/s/1", "/s/1/g/1"), Caller: pick("", "user1"), Since: events[from].Time,
			Until: events[to].Time, OldestFirst: random.IntN(2) == 0, Limit: 20 + random.IntN(200)}
		want := slices.DeleteFunc(slices.Clone(events[from:to+1]), func(e gallery.Event) bool {
			id := strings.ToLower(e.Resource) + "/"
			return !strings.HasPrefix(id, q.Scope+"/") || !strings.HasPrefix(id, visible) || !strings.HasPrefix(e.Caller, q.Caller)
		})
		if !q.OldestFirst {
			slices.Reverse(want)
		}
		if got := l.all(q, visible); !slices.EqualFunc(got, want, func(a, b gallery.Event) bool { return a.Sequence == b.Sequence }) {
			t.Errorf("%+v in %s: got %d events, want %d", q, visible, len(got), len(want))
		}
	}
}

// S8.
func TestVerifyFindsEveryChange(t *testing.T) {
	l := newTestLog(t)
	l.fill(1030)
	segment := l.State.View().ActivitySegments()[0]
	good, events, err := l.load(t.Context(), segment)
	if err != nil {
		t.Fatal(err)
	}
	encode := func(events []*gallery.Event) []byte { data, _ := encodeSegment(events); return data }
	changed := map[string][]byte{"truncated": good[:len(good)-1], "empty": nil, "first removed": encode(events[1:]),
		"middle removed": encode(slices.Delete(slices.Clone(events), 5, 6))}
	events[5].Caller = "somebody else"
	changed["edited"] = encode(events)
	for i := 5; i < len(events); i++ {
		events[i].Previous = events[i-1].Hash
		events[i].Hash = events[i].ComputeHash()
	}
	changed["edited and rehashed"] = encode(events)
	for name, data := range changed {
		l.Peers = copies{}
		if err := l.Archive.write(segment, data); err != nil {
			t.Fatal(err)
		}
		if _, err := l.Verify(t.Context()); !errors.Is(err, gallery.ErrVerification) {
			t.Errorf("%s: got %v", name, err)
		}
		l.Peers = copies{data, good}
		if v, err := l.Verify(t.Context()); err != nil || v.Events != 1030 {
			t.Errorf("%s, with a good copy on a peer: %+v, %v", name, v, err)
		}
	}
}

func TestRetention(t *testing.T) {
	l := newTestLog(t)
	const id = "00000000-0000-4000-8000-000000000001"
	l.apply(&command.ClusterInit{Cluster: gallery.Cluster{ID: id, Tenant: id, Subscription: id, Version: command.CurrentVersion}})
	events := l.fill(2100)
	for _, step := range []struct{ expired, first, files int }{{1500, 1025, 1}, {2090, 2091, 0}} {
		l.Clock = nodetest.Clock(func() time.Time { return events[step.expired].Time.Add(gallery.ActivityRetention) })
		l.apply(&command.ExpireActivity{})
		pruneErr := l.Archive.prune(l.State.View())
		files, _ := os.ReadDir(l.Archive.dir)
		v, err := l.Verify(t.Context())
		shown := len(l.all(v1.ActivityQuery{}, "/"))
		if err != nil || pruneErr != nil || v.First != uint64(step.first) || len(files) != step.files || shown != 2100-step.expired {
			t.Errorf("%+v: %+v, %d files, %d shown, errors %v, %v", step, v, len(files), shown, err, pruneErr)
		}
	}
}

func TestRecorderCountsEveryRequest(t *testing.T) {
	l, leaderless := newTestLog(t), true
	r := NewRecorder(nodetest.Log(func(ctx context.Context, c command.Command) (command.Result, error) {
		if leaderless {
			return command.Result{}, gallery.ErrNoLeader
		}
		return l.report(ctx, c)
	}), steady.System{}, l.Logger)
	for i := range 500 {
		r.Record(gallery.Event{Caller: "noisy", Status: gallery.EventFailed, Resource: fmt.Sprint(i, strings.Repeat("é\xff", 999))})
		r.Record(gallery.Event{Caller: "puller", Origin: gallery.Origin{CorrelationID: fmt.Sprint(i)}})
	}
	r.Record(gallery.Event{Caller: "quiet", Status: gallery.EventFailed})
	r.flush(t.Context())
	leaderless = false
	r.Drain(t.Context())
	events, requests := l.all(v1.ActivityQuery{}, "/"), map[string]int{}
	for _, e := range events {
		requests[e.Caller] += e.Count
	}
	if len(events) != 104 || fmt.Sprint(requests) != "map[:400 noisy:100 puller:500 quiet:1]" {
		t.Errorf("%d events for the requests %v", len(events), requests)
	}
}

func TestDeliveryResumesOnTheNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLog(t)
		for _, name := range []string{"hangs", "works"} {
			l.apply(&command.DiagnosticPut{Setting: gallery.DiagnosticSetting{Scope: "/", Name: name, Destination: name,
				Categories: gallery.EventCategories()}})
		}
		l.fill(1100)
		var received atomic.Uint64
		for _, capacity := range []uint64{400, 1100} {
			term, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			d := Delivery{Log: l.Log, Reports: nodetest.Log(l.report)}
			d.Destinations = sender(func(ctx context.Context, s *gallery.DiagnosticSetting, events []gallery.Event) error {
				if s.Name == "hangs" {
					<-ctx.Done()
				} else if events[0].Sequence == received.Load()+1 && received.Load() < capacity {
					received.Add(uint64(len(events)))
					return nil
				}
				return errors.New("refused")
			})
			err := d.Run(term)
			cancel()
			s := l.State.View().DiagnosticSetting("/", "works")
			if err != nil || received.Load() != capacity || s.Delivered != capacity || s.FailingSince.IsZero() != (capacity == 1100) {
				t.Errorf("received %d of %d: %+v, %v", received.Load(), capacity, s, err)
			}
		}
	})
}

func FuzzSegment(f *testing.F) {
	l := newTestLog(f)
	l.fill(3)
	seed, _ := encodeSegment(l.State.View().RecentEvents())
	want := gallery.SegmentOf(l.State.View().RecentEvents())
	f.Add(seed)
	f.Fuzz(func(t *testing.T, data []byte) {
		if events, err := verifySegment(data, want); err == nil && (len(events) != 3 || events[1].Caller != "user1") {
			t.Errorf("accepted other events: %+v", events)
		}
	})
}

func TestDeliveryWaitsAsToldAndKeepsPartialProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newTestLog(t)
		l.apply(&command.DiagnosticPut{Setting: gallery.DiagnosticSetting{Scope: "/", Name: "slow", Destination: "slow",
			Categories: gallery.EventCategories()}})
		l.fill(10)
		var attempts []string
		start := time.Now()
		d := Delivery{Log: l.Log, Reports: nodetest.Log(l.report)}
		d.Destinations = sender(func(_ context.Context, _ *gallery.DiagnosticSetting, events []gallery.Event) error {
			attempts = append(attempts, fmt.Sprint(events[0].Sequence, "@", time.Since(start)))
			return &destination.Interrupted{Delivered: 2, RetryAfter: 5 * time.Minute, Err: errors.New("rate limit")}
		})
		term, cancel := context.WithTimeout(t.Context(), 11*time.Minute)
		defer cancel()
		if err := d.Run(term); err != nil || fmt.Sprint(attempts) != "[1@0s 3@5m0s 5@10m0s]" {
			t.Errorf("attempts %v, %v", attempts, err)
		}
	})
}

type copies [][]byte

func (c copies) Copies(context.Context, uint64) iter.Seq[[]byte] { return slices.Values(c) }

type sender func(context.Context, *gallery.DiagnosticSetting, []gallery.Event) error

func (f sender) Send(ctx context.Context, s *gallery.DiagnosticSetting, events []gallery.Event) error {
	return f(ctx, s, events)
}
