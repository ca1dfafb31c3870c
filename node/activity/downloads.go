package activity

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"loggia/api/audit"
	"loggia/api/azure/armid"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	countInterval = 10 * time.Second
	// A client's ranges from the first byte are one download until it has not read the version for rangeIdleTime.
	rangeIdleTime   = time.Minute
	maxRangeClients = 4096
)

// Counter adds up the downloads that one node serves and reports them in batches. Without a quorum it keeps them,
// in one entry per version.
type Counter struct {
	state  func() *state.View
	report Report
	now    func() time.Time
	log    *slog.Logger

	flushing    chan struct{}           // held during a flush
	unconfirmed *command.DownloadReport // sent again as it is; guarded by flushing

	mu       sync.Mutex
	pending  map[gallery.VersionRef]command.DownloadEntry
	lastRead *lru.Cache[audit.Use, time.Time] // by resource and client
}

// NewDownloadCounter returns an empty counter.
func NewDownloadCounter(state func() *state.View, report Report, now func() time.Time, log *slog.Logger) *Counter {
	lastRead, _ := lru.New[audit.Use, time.Time](maxRangeClients) // fails only for a size below 1
	return &Counter{state: state, report: report, now: now, log: log, flushing: make(chan struct{}, 1),
		pending: map[gallery.VersionRef]command.DownloadEntry{}, lastRead: lastRead}
}

// Add notes a use of a version, and ignores other resources. It never waits for I/O.
func (c *Counter) Add(use audit.Use) {
	version := versionOf(c.state(), use.Resource)
	if version == nil {
		return
	}
	now, client := c.now(), audit.Use{Resource: version.Scope(), Client: use.Client}
	c.mu.Lock()
	defer c.mu.Unlock()
	entry := c.pending[version.Ref]
	if !entry.Published.Equal(version.Created) {
		entry = command.DownloadEntry{Version: version.Ref, Published: version.Created}
	}
	previous, _ := c.lastRead.Get(client)
	reading := now.Sub(previous) < rangeIdleTime
	if use.Part == audit.Start || use.Part == audit.FirstRange && !reading {
		entry.Count++
	}
	if use.Part == audit.FirstRange || reading {
		c.lastRead.Add(client, now)
	}
	entry.Last = now
	c.pending[version.Ref] = entry
}

// versionOf returns the version with an ARM id, if the cluster counts downloads.
func versionOf(v *state.View, text string) *gallery.ImageVersion {
	id, err := armid.ParseID(text)
	if cluster := v.Cluster(); err != nil || cluster == nil || cluster.Version < feature.DownloadCounts {
		return nil
	}
	name := strings.Join(id.Names(), "/")
	if id.Type() == "Microsoft.Compute/galleries/applications/versions" {
		name = strings.Replace(name, "/", "/@", 1)
	}
	ref, err := gallery.ParseVersionRef(id.Subscription(), name)
	if err != nil {
		return nil
	}
	return v.Version(ref)
}

// Run reports the counts until ctx ends.
func (c *Counter) Run(ctx context.Context) error {
	for ticks := time.Tick(countInterval); ; {
		select {
		case <-ticks:
			if err := c.Flush(ctx); err != nil {
				c.log.Debug("cannot report downloads; will retry", "error", err)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// Flush returns nil once all uses from before the call are committed.
func (c *Counter) Flush(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	select {
	case c.flushing <- struct{}{}:
		defer func() { <-c.flushing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for due := c.pendingVersions(); len(due) > 0 || c.unconfirmed != nil; c.unconfirmed = nil {
		if c.unconfirmed == nil {
			n := min(len(due), command.MaxDownloadEntries)
			c.unconfirmed, due = c.takeBatch(due[:n]), due[n:]
		}
		if _, err := c.report(ctx, c.unconfirmed); err != nil {
			return err
		}
	}
	return nil
}

func (c *Counter) pendingVersions() []gallery.VersionRef {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.pending))
}

func (c *Counter) takeBatch(versions []gallery.VersionRef) *command.DownloadReport {
	c.mu.Lock()
	defer c.mu.Unlock()
	batch := &command.DownloadReport{Batch: rand.Uint64()}
	for _, ref := range versions {
		batch.Entries = append(batch.Entries, c.pending[ref])
		delete(c.pending, ref)
	}
	return batch
}
