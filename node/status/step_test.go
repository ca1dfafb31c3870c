package status

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"loggia/api/peer"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/nodetest"
)

var now = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

const worker1 = gallery.NodeID("00000000-0000-4000-8000-000000000001")

func stateWith(t *testing.T, fn func(*state.Tx)) *state.View {
	t.Helper()
	s := state.New()
	tx := s.Begin(1, 1, now)
	fn(tx)
	if err := tx.Commit(); err != nil {
		t.Fatal(err)
	}
	return s.View()
}

func keyOf(disk string) gallery.ReplicaKey {
	return gallery.ReplicaKey{Disk: gallery.DiskID(disk), Region: "b", Slot: 1}
}

// TestSteps asserts the step that is shown for each state of a replica.
func TestSteps(t *testing.T) {
	claim := &gallery.Claim{Epoch: 7, Node: worker1}
	busy := func(l peer.Live) *detail { return &detail{Live: l} }
	for name, x := range map[string]struct {
		row  gallery.Replica
		live *detail
		step string
		note []string
	}{
		"waits":           {gallery.Replica{Store: "s", State: gallery.ReplicaUnknown, Wanted: now}, busy(peer.Live{Waiting: "d", Step: StepSlot, Note: "behind 2 transfers"}), "waiting for a slot", []string{"behind 2 transfers"}},
		"no reason known": {gallery.Replica{Store: "s", State: gallery.ReplicaUnknown, Wanted: now, Priority: gallery.PriorityHigh}, nil, "waiting for a slot", nil},
		"has no store":    {gallery.Replica{State: gallery.ReplicaFailed, Reason: gallery.ReasonNoStore}, nil, "waiting for a store", nil},
		"failed":          {gallery.Replica{Store: "s", State: gallery.ReplicaFailed, Reason: gallery.ReasonUnreachable, LastError: "no answer", NextRetry: now.Add(time.Minute)}, nil, "retry", []string{"retry at 2026-01-02T03:05:05Z", "Unreachable: no answer"}},
		"nobody has it":   {gallery.Replica{Store: "s", State: gallery.ReplicaFailed, Reason: gallery.ReasonNoSource}, nil, "waiting for source", nil},
		"paused":          {gallery.Replica{Store: "s", Claim: claim, Paused: &gallery.Pause{Since: now, By: "ops"}}, busy(peer.Live{Total: 9, Rate: 5, ETA: 1}), "paused", []string{"paused since 2026-01-02T03:04:05Z by ops"}},
		"compares":        {gallery.Replica{Store: "s", Claim: claim}, busy(peer.Live{}), "comparing", nil},
		"no manifest":     {gallery.Replica{Store: "s", Claim: claim}, busy(peer.Live{Still: 11}), "waiting for source", nil},
		"copies":          {gallery.Replica{Store: "s", Claim: claim}, busy(peer.Live{Total: 100, Sent: 40, Rate: 5, ETA: 12, Source: "c"}), "copying", []string{"40 of 100 bytes", "5 B/s from c, 12s left", "at the rate of the last 10 s"}},
		"hears nothing":   {gallery.Replica{Store: "s", Claim: claim}, busy(peer.Live{Total: 100, Sent: 40, Still: 11}), "waiting for source", nil},
		"a slow store":    {gallery.Replica{Store: "s", Claim: claim}, busy(peer.Live{Total: 100, Sent: 40, Rate: 5, Note: NoteSlowStore}), "copying", []string{"limited by the target store"}},
		"a blocked store": {gallery.Replica{Store: "s", Claim: claim}, busy(peer.Live{Total: 100, Step: StepStore, Note: NoteSlowStore}), "waiting for a store", []string{"limited by the target store"}},
		"has come whole":  {gallery.Replica{Store: "s", Claim: claim}, busy(peer.Live{Total: 100, Sent: 100, Still: 11}), "copying", nil},
		"silent worker":   {gallery.Replica{Store: "s", Claim: claim}, nil, "copying", nil},
		"an old word":     {gallery.Replica{Store: "s", Claim: claim}, &detail{peer.Live{Total: 100, Sent: 40}, 30 * time.Second}, "copying", []string{"as of 30 s ago"}},
		"held by a limit": {gallery.Replica{Store: "s", Claim: claim}, busy(peer.Live{Total: 1 << 40, Sent: 40, Rate: 12.2e6, ETA: 12, Source: "a", Sources: []peer.LiveSource{{Name: "a", Rate: 12.2e6}}}), "copying", []string{"limited to 12.5 MB/s by a->b"}},
		"of other sources": {gallery.Replica{Store: "s", Claim: claim}, busy(peer.Live{Total: 1 << 40, Sent: 40, Rate: 12.2e6, ETA: 12, Source: "c", Sources: []peer.LiveSource{{Name: "c", Rate: 12.2e6}, {Name: "a", Failed: "lied"}}}),
			"copying", []string{"at the rate of the last 10 s"}},
	} {
		t.Run(name, func(t *testing.T) {
			x.row.Key = keyOf("d")
			v := stateWith(t, func(tx *state.Tx) {
				state.Put(tx, &x.row)
				state.Put(tx, &gallery.Node{ID: "of a", Region: "a"})
				state.Put(tx, &gallery.Limit{Key: gallery.LimitKey{From: "a", To: "b"}, Rate: 12_500_000})
				state.Put(tx, &gallery.Limit{Key: gallery.LimitKey{To: "elsewhere"}, Rate: 1_000_000})
			})
			b := &Transfers{Clock: nodetest.Clock(func() time.Time { return now })}
			live := map[gallery.ReplicaKey]detail{}
			if x.live != nil {
				live[x.row.Key] = *x.live
			}
			got := b.replica(v, x.row, 0, live)
			if got.Step != x.step {
				t.Errorf("step %q, want %q", got.Step, x.step)
			}
			if got.Step == "paused" && (got.Rate != 0 || got.ETA != 0) {
				t.Errorf("a paused replica has a rate: %+v", got)
			}
			for _, text := range x.note {
				if !strings.Contains(note(got), text) {
					t.Errorf("note %q does not say %q", note(got), text)
				}
			}
		})
	}
}

// Until its bytes are counted, a replica needs the disk's whole size. A paused one needs what it still lacks.
func TestUncountedReplicaNeedsTheWholeDisk(t *testing.T) {
	v := stateWith(t, func(tx *state.Tx) { state.Put(tx, &gallery.Disk{ID: "d", Stored: 100}) })
	b := &Transfers{Clock: nodetest.Clock(func() time.Time { return now })}
	paused, some := &gallery.Pause{Since: now}, gallery.Progress{Total: 90, Have: 10, Sent: 30, Left: 50}
	for name, x := range map[string]struct {
		row  gallery.Replica
		live *detail
		want gallery.Progress
	}{
		"waits":             {gallery.Replica{Store: "s"}, nil, gallery.Progress{Total: 100, Left: 100}},
		"paused before":     {gallery.Replica{Store: "s", Paused: paused}, nil, gallery.Progress{Total: 100, Left: 100}},
		"paused on its way": {gallery.Replica{Store: "s", Paused: paused, Progress: some}, nil, some},
		"compares":          {gallery.Replica{Store: "s", Claim: &gallery.Claim{Epoch: 7, Node: worker1}, Progress: some}, &detail{}, gallery.Progress{Total: 100, Left: 100}},
	} {
		x.row.Key = keyOf("d")
		live := map[gallery.ReplicaKey]detail{}
		if x.live != nil {
			live[x.row.Key] = *x.live
		}
		r := b.replica(v, x.row, 0, live)
		if got := (gallery.Progress{Total: r.Total, Have: r.Have, Sent: r.Sent, Left: r.Left}); got != x.want {
			t.Errorf("%s: %+v, want %+v", name, got, x.want)
		}
	}
}

// nodes are other nodes, which may or may not respond.
type nodes map[gallery.NodeID][]peer.Live

// Live implements Peers.
func (n nodes) Live(_ context.Context, id gallery.NodeID) ([]peer.Live, error) {
	if l, ok := n[id]; ok {
		return l, nil
	}
	return nil, errors.New("no route")
}

// A node that takes no part in a replication reports its progress, also after the worker has become unreachable.
func TestAnyNodeReportsProgress(t *testing.T) {
	row := gallery.Replica{Key: keyOf("d"), Store: "s", Claim: &gallery.Claim{Epoch: 7, Node: worker1}}
	v := stateWith(t, func(tx *state.Tx) {
		state.Put(tx, &row)
		state.Put(tx, &gallery.Node{ID: worker1, Region: "b"})
	})
	at := now
	others := nodes{worker1: {{Disk: "d", Slot: 1, Total: 100, Have: 10, Sent: 40, Rate: 5, ETA: 10, Retries: 2, Wasted: 3, Sources: []peer.LiveSource{{Name: "a", Bytes: 40, InFlight: 1}}}}}
	b := &Transfers{Nodes: &workers{}, Self: "me", Peers: others, Clock: nodetest.Clock(func() time.Time { return at })}
	got := b.replica(v, row, 0, b.live(t.Context(), v))
	if got.Left != 50 || got.Retries != 2 || got.Wasted != 3 || len(got.Sources) != 1 || got.Age != 0 || got.ETANote == "" {
		t.Errorf("%+v", got)
	}
	delete(others, worker1)
	at = at.Add(time.Minute)
	if got = b.replica(v, row, 0, b.live(t.Context(), v)); got.Age != 60 || got.Sent != 40 {
		t.Errorf("a minute after the worker's last response: %+v", got)
	}
}

// A replication has moved to another node, so the first node's last report is outdated.
func TestOnlyTheClaimHolderCounts(t *testing.T) {
	const worker2 = gallery.NodeID("00000000-0000-4000-8000-000000000002")
	claimed := func(by gallery.NodeID) *state.View {
		return stateWith(t, func(tx *state.Tx) {
			state.Put(tx, &gallery.Replica{Key: keyOf("d"), Store: "s", Claim: &gallery.Claim{Epoch: 7, Node: by}})
			state.Put(tx, &gallery.Replica{Key: keyOf("e"), Store: "s", Claim: &gallery.Claim{Epoch: 8, Node: worker1}})
			state.Put(tx, &gallery.Node{ID: worker1, Region: "b"})
			state.Put(tx, &gallery.Node{ID: worker2, Region: "b"})
		})
	}
	others := nodes{worker1: {{Disk: "d", Slot: 1, Sent: 10}, {Disk: "e", Slot: 1, Sent: 20}}}
	b := &Transfers{Nodes: &workers{}, Self: "me", Peers: others, Clock: nodetest.Clock(func() time.Time { return now })}
	b.live(t.Context(), claimed(worker1))
	delete(others, worker1)
	others[worker2] = []peer.Live{{Disk: "d", Slot: 1, Sent: 60}}
	for range 20 { // map order is random
		live := b.live(t.Context(), claimed(worker2))
		if d, e := live[keyOf("d")].Sent, live[keyOf("e")].Sent; d != 60 || e != 20 {
			t.Fatalf("%d and %d bytes, want 60 of the new worker and 20 of the old one", d, e)
		}
	}
}

// An ETA names a limit only if that limit slows the transfer.
func TestAssumption(t *testing.T) {
	const source = gallery.NodeID("00000000-0000-4000-8000-000000000009")
	from := func(name string, rate float64) peer.LiveSource { return peer.LiveSource{Name: name, Rate: rate} }
	for name, x := range map[string]struct {
		limit   gallery.LimitKey
		sources []peer.LiveSource
		held    bool
	}{
		"the pair":                     {gallery.LimitKey{From: "a", To: "b"}, []peer.LiveSource{from("a", .95e6)}, true},
		"the pair, beside a faster":    {gallery.LimitKey{From: "a", To: "b"}, []peer.LiveSource{from("a", .5e6), from("c", 100e6)}, false},
		"a full pair, beside a faster": {gallery.LimitKey{From: "a", To: "b"}, []peer.LiveSource{from("a", .95e6), from("c", 100e6)}, false},
		"another pair":                 {gallery.LimitKey{From: "a", To: "c"}, []peer.LiveSource{from("a", .95e6)}, false},
		"a region with two nodes":      {gallery.LimitKey{From: "c"}, []peer.LiveSource{from("c", .45e6), from("c", .5e6)}, true},
		"all that arrives":             {gallery.LimitKey{To: "b"}, []peer.LiveSource{from("a", .45e6), from("c", .5e6)}, true},
		"not what is near":             {gallery.LimitKey{To: "b"}, []peer.LiveSource{from("b slot", .95e6)}, false},
		"into the node":                {gallery.LimitKey{ToNode: worker1}, []peer.LiveSource{from("a", .95e6)}, true},
		"into another node":            {gallery.LimitKey{ToNode: source}, []peer.LiveSource{from("a", .95e6)}, false},
		"out of the node":              {gallery.LimitKey{FromNode: source}, []peer.LiveSource{from("a", .95e6)}, true},
		"out of one of two nodes":      {gallery.LimitKey{FromNode: "c1"}, []peer.LiveSource{from("c", .95e6)}, false}, // the sending node is unknown
	} {
		v := stateWith(t, func(tx *state.Tx) {
			for id, region := range map[gallery.NodeID]gallery.RegionName{source: "a", worker1: "b", "c1": "c", "c2": "c"} {
				state.Put(tx, &gallery.Node{ID: id, Region: region})
			}
			state.Put(tx, &gallery.Limit{Key: x.limit, Rate: 1_000_000})
		})
		l := peer.Live{Sources: x.sources}
		for _, s := range x.sources {
			l.Rate += s.Rate
		}
		want := "at the rate of the last 10 s"
		if x.held {
			want = "limited to 1 MB/s by " + x.limit.String()
		}
		if got := assumption(v, gallery.Replica{Key: keyOf("d"), Claim: &gallery.Claim{Node: worker1}}, l, nil); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

// A failed import is reported for the version, since no region has a replica of it.
func TestFailedImportHasAReason(t *testing.T) {
	row := gallery.ImageVersion{Imports: []gallery.DiskImport{{LUN: 1}, {Import: gallery.Import{Reason: gallery.ReasonSourceMissing, Message: "404"}}},
		Publishing: gallery.PublishingProfile{TargetRegions: []gallery.TargetRegion{{Region: "a"}}}}
	b := New(Options{Transfers: &Transfers{}})
	if s := b.version(state.New().View(), &row, nil); s.State != "Failed" || s.Reason != string(gallery.ReasonSourceMissing) || s.LastError != "404" {
		t.Errorf("%+v", s)
	}
	row.Imports = row.Imports[:1]
	if s := b.version(state.New().View(), &row, nil); s.State != "InProgress" || s.Reason != "" {
		t.Errorf("while the other disk is imported: %+v", s)
	}
}

func TestTransfersThatShareALimitNameIt(t *testing.T) {
	first := gallery.Replica{Key: keyOf("d"), Store: "s", Claim: &gallery.Claim{Node: worker1}}
	second := first
	second.Key = keyOf("e")
	v := stateWith(t, func(tx *state.Tx) {
		state.Put(tx, &gallery.Node{ID: "of a", Region: "a"})
		state.Put(tx, &gallery.Limit{Key: gallery.LimitKey{From: "a", To: "b"}, Rate: 1_000_000})
		state.Put(tx, &first)
		state.Put(tx, &second)
	})
	half := detail{Live: peer.Live{Total: 1 << 30, Rate: .48e6, Sources: []peer.LiveSource{{Name: "a", Rate: .48e6}}}}
	got := (&Transfers{}).replica(v, first, 0, map[gallery.ReplicaKey]detail{first.Key: half, second.Key: half})
	if want := "limited to 1 MB/s by a->b, shared by 2 transfers"; got.ETANote != want {
		t.Errorf("got %q, want %q", got.ETANote, want)
	}
}

func TestBytesFromTheSameRegion(t *testing.T) {
	mixed := peer.Live{Total: 100, Sent: 70, Sources: []peer.LiveSource{{Name: "a", Bytes: 40}, {Name: "b slot", Bytes: 30}}}
	all := gallery.Progress{Total: 100, Sent: 100}
	for name, x := range map[string]struct {
		row  gallery.Replica
		want int64
	}{
		"uploaded":   {gallery.Replica{State: gallery.ReplicaCompleted, Progress: all, Stored: 100}, 100},
		"no counts":  {gallery.Replica{State: gallery.ReplicaCompleted, Stored: 100}, 100},
		"replicated": {gallery.Replica{State: gallery.ReplicaCompleted, Progress: all, Attempts: 1}, 0},
		"second":     {gallery.Replica{State: gallery.ReplicaCompleted, Progress: all, Attempts: 1, CopiedLocally: 90}, 90},
		"running":    {gallery.Replica{Store: "s", Claim: &gallery.Claim{Node: worker1}}, 30},
	} {
		x.row.Key = keyOf("d")
		got := (&Transfers{}).replica(state.New().View(), x.row, 0, map[gallery.ReplicaKey]detail{x.row.Key: {Live: mixed}})
		if got.SentLocally != x.want {
			t.Errorf("%s: %d bytes, want %d", name, got.SentLocally, x.want)
		}
	}
}
