package activity

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"log/slog"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/digest"
	"loggia/internal/steady"
	"loggia/node/raftclient"
)

const syncRetryInterval = 30 * time.Second

// SegmentSource has other nodes' copies of the log. Peers implements it.
type SegmentSource interface {
	// Copies yields the file of the segment that ends with an event from each other node that has one.
	Copies(ctx context.Context, last uint64) iter.Seq[[]byte]
}

// Log reads a node's copy of the activity log. It is safe for concurrent use.
type Log struct {
	State   raftclient.State
	Archive Archive
	Peers   SegmentSource
	Clock   steady.Source
	Logger  *slog.Logger
}

// Run fetches missing segments and deletes expired ones until ctx ends.
func (l *Log) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		v, watch := l.State.Watched()
		var err error
		for _, s := range v.ActivitySegments() {
			if ctx.Err() == nil && !l.Archive.has(s) {
				if _, _, loadErr := l.load(ctx, s); loadErr != nil {
					err = loadErr
				}
			}
		}
		if err = errors.Join(err, l.Archive.prune(l.State.View())); err != nil && ctx.Err() == nil {
			l.Logger.Warn("cannot synchronize the activity log; will retry", "error", err)
		}
		wait, cancel := context.WithTimeout(ctx, syncRetryInterval)
		_ = watch.Wait(wait) // a change and the timeout both start the next pass
		cancel()
	}
	return nil
}

// Segment returns the verified file of a segment.
func (l *Log) Segment(ctx context.Context, s *gallery.ActivitySegment) ([]byte, error) {
	data, _, err := l.load(ctx, s)
	return data, err
}

// load reads and verifies a whole segment. It replaces a missing or corrupt file with another node's.
func (l *Log) load(ctx context.Context, s *gallery.ActivitySegment) (data []byte, events []*gallery.Event, err error) {
	if data, err = l.Archive.Read(s); err == nil {
		events, err = verifySegment(data, s)
	}
	if err == nil {
		return data, events, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		l.Logger.Warn("activity log segment is unreadable; fetching it from another node", "file", l.Archive.path(s), "error", err)
	}
	for data := range l.Peers.Copies(ctx, s.Last) {
		if events, err := verifySegment(data, s); err == nil {
			return data, events, l.Archive.write(s, data)
		}
	}
	return nil, nil, &gallery.Error{
		Kind: gallery.ErrUnavailable,
		Message: fmt.Sprintf(
			"events %d to %d of the activity log (%s to %s) are missing or corrupt, and no reachable node has a good copy",
			s.First, s.Last, s.Oldest.Format(time.RFC3339), s.Newest.Format(time.RFC3339)),
	}
}

// Verify checks the hash chain from the oldest retained event to the head in the cluster state (S8).
func (l *Log) Verify(ctx context.Context) (v1.ActivityVerified, error) {
	v := l.State.View()
	head := v.ActivityHead()
	out := v1.ActivityVerified{Last: head.Sequence, Hash: head.Hash.String()}

	var previous digest.Digest
	intact := true
	follow := func(events []*gallery.Event) {
		for _, e := range events {
			out.Events++
			if out.First == 0 {
				out.First = e.Sequence
				previous = e.Previous
			}
			intact = intact && e.Previous == previous
			previous = e.ComputeHash()
		}
	}

	for _, s := range v.ActivitySegments() {
		_, events, err := l.load(ctx, s)
		if ctx.Err() != nil {
			return out, ctx.Err()
		}
		if err != nil {
			return out, &gallery.Error{Kind: gallery.ErrVerification, Message: err.Error()}
		}
		follow(events)
	}
	follow(v.RecentEvents())

	if !intact || out.Events > 0 && previous != head.Hash {
		return out, &gallery.Error{Kind: gallery.ErrVerification, Message: "the hash chain in the cluster state is broken"}
	}
	return out, nil
}
