package replication

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"loggia/blobstore/memory"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/steady"
	"loggia/node/controller/controllertest"
	"loggia/node/controller/schedule"
	"loggia/node/data/download"
	"loggia/node/data/stores"
	"loggia/node/data/upload"
	"loggia/node/raftclient"
	"loggia/node/status"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/replicate"
)

var node, disk = controllertest.Node, controllertest.Disk

// harness runs a real state machine under synctest. Region a has published, and the nodes of region b, numbered from 1,
// replicate from a source that never completes a request.
type harness struct {
	*controllertest.Cluster
	repos        *stores.RepositoryCache
	dec          *codec.Decoder
	openRequests atomic.Int64
	fault        error       // returned for every request; nil: requests hang
	alone        atomic.Bool // there is no source
	silent       atomic.Bool // hanging requests receive no bytes
	probes       atomic.Int64
	dead         map[gallery.NodeID]bool
	log          slog.Handler
	state        raftclient.State // that the loops read
	loops        []*Loop
	end          []func()
}

func newHarness(t *testing.T, nodes int) *harness {
	r := &harness{Cluster: controllertest.NewCluster(t, time.Now, nodes, command.CurrentVersion), dead: map[gallery.NodeID]bool{}}
	r.log, r.state = slog.DiscardHandler, r.Machine
	var err error
	if r.dec, err = codec.NewDecoder(1); err != nil {
		t.Fatal(err)
	}
	r.repos = stores.NewRepositoryCache(stores.CacheOptions{Cache: t.TempDir(), Pool: buffer.New(8 << 20), Decoder: r.dec})
	r.repos.Add(controllertest.Store(2), memory.New(time.Now, 0))
	return r
}

func (r *harness) version(n int, p gallery.Priority) gallery.ImageVersion {
	v := controllertest.Version(n, "a", "b")
	v.Publishing.Priority, v.Publishing.ExcludeFromLatest = p, true // so that no version supersedes another
	return v
}

// publish creates version n with its own disk.
func (r *harness) publish(n int, p gallery.Priority) {
	r.T.Helper()
	r.AddDisk(n)
	r.Do(&command.VersionPut{Version: r.version(n, p)})
}

// wantClaims asserts which versions a node of region b has claimed.
func (r *harness) wantClaims(n int, versions ...int) {
	r.T.Helper()
	var got []int
	for v := range 20 {
		if row := r.Replica(v); row != nil && row.Claim != nil && row.Claim.Node == node(n) {
			got = append(got, v)
		}
	}
	if !slices.Equal(got, versions) {
		r.T.Fatalf("node %d has claimed %v, want %v", n, got, versions)
	}
}

// start runs the loop of a node of region b.
func (r *harness) start(n int) {
	dir := r.T.TempDir()
	roster := controllertest.Liveness(func(id gallery.NodeID) bool { return !r.dead[id] }).Roster(node(n))
	source := &endless{r: r}
	l := New(Options{Self: node(n), Region: "b", State: r.state, Reports: r, Sources: source, Seeds: download.NewSeeds(), Repos: r.repos,
		Live: status.NewRegistry(steady.System{}), Pool: buffer.New(64 << 20), Scratch: buffer.New(8 << 20), Decoder: r.dec, TempDir: dir,
		Claims: &schedule.Claims{Self: node(n), State: r.Machine, Reports: r}, Uploads: upload.New(upload.Options{}),
		Limits: r, Nodes: roster, Links: roster.Links, Clock: steady.System{}, Log: slog.New(r.log)})
	source.loop = l
	r.loops = append(r.loops, l)
	r.end = append(r.end, r.Start(l.Run))
}

// ExtraStallTimeout implements Limits, so that a silent source is not given up.
func (r *harness) ExtraStallTimeout() time.Duration { return 24 * time.Hour }

// stop shuts the loops down gracefully.
func (r *harness) stop() {
	for _, end := range r.end {
		end()
	}
	if err := r.repos.Close(); err != nil {
		r.T.Error(err)
	}
	r.dec.Close()
}

// endless is a source that trickles until it is canceled, or fails immediately.
type endless struct {
	r      *harness
	loop   *Loop
	target gallery.ReplicaKey
}

// Probe implements Sources.
func (s endless) Probe(context.Context, *state.View, []gallery.RegionName) { s.r.probes.Add(1) }

// Of implements Sources.
func (s endless) Of(_ *state.View, _ *gallery.Disk, target gallery.ReplicaKey) []replicate.Source {
	s.target = target
	if s.r.alone.Load() {
		return nil
	}
	return []replicate.Source{s}
}

// Name implements replicate.Source.
func (endless) Name() string { return "a" }

// Fetch implements replicate.Source.
func (s endless) Fetch(ctx context.Context, _ []chunk.ID, _ func([]replicate.Arrived) error) ([]chunk.ID, error) {
	s.r.openRequests.Add(1)
	defer s.r.openRequests.Add(-1)
	if s.r.fault != nil {
		return nil, s.r.fault
	}
	s.loop.mu.Lock()
	j := s.loop.jobs[s.target]
	s.loop.mu.Unlock()
	for backoff.Sleep(ctx, stallTime/4) == nil {
		if j != nil && !s.r.silent.Load() {
			j.advance()
		}
	}
	return nil, ctx.Err()
}
