package activity

import (
	"context"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"time"

	"loggia/api/peer"
	"loggia/gallery"
	"loggia/node/member"
)

const (
	segmentFetchTimeout   = 15 * time.Second
	flushDownloadsTimeout = 5 * time.Second
)

// Peers reaches the activity logs and download counters of all nodes.
type Peers struct {
	Self      gallery.NodeID
	Downloads *Counter // of this node
	Roster    member.Roster
	Client    *peer.Client
	Log       *slog.Logger
}

// Copies implements SegmentSource.
func (p Peers) Copies(ctx context.Context, last uint64) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for _, id := range p.Roster.NodesIn("") {
			if id == p.Self {
				continue
			}
			ctx, cancel := context.WithTimeout(ctx, segmentFetchTimeout)
			data, err := p.Client.ActivitySegment(ctx, id, last, MaxSegmentSize)
			cancel()
			if err == nil && !yield(data) {
				return
			}
		}
	}
}

// FlushDownloads has all nodes outside the skipped regions commit their download counts. It returns the regions in
// which a node has not.
func (p Peers) FlushDownloads(ctx context.Context, skip []gallery.RegionName) (failed []gallery.RegionName) {
	ctx, cancel := context.WithTimeout(ctx, flushDownloadsTimeout)
	defer cancel()
	nodes := p.Roster.State.View().Nodes("")
	errs := make([]error, len(nodes))
	var requests sync.WaitGroup
	for i, row := range nodes {
		switch {
		case slices.Contains(skip, row.Region):
		case row.ID == p.Self:
			requests.Go(func() { errs[i] = p.Downloads.Flush(ctx) })
		default:
			requests.Go(func() { errs[i] = p.Client.FlushDownloads(ctx, row.ID) })
		}
	}
	requests.Wait()
	for i, row := range nodes {
		if errs[i] != nil {
			p.Log.Debug("cannot collect download counts", "node", row.ID, "error", errs[i])
			failed = append(failed, row.Region)
		}
	}
	slices.Sort(failed)
	return slices.Compact(failed)
}
