package status

import (
	"context"
	"reflect"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/backoff"
)

// While replication runs, progress is sent at every tick. Otherwise only changes are sent.
const (
	tick              = time.Second
	keepAliveInterval = 20 * time.Second      // after this long without an event, one is sent to detect a dead connection
	minEventInterval  = 50 * time.Millisecond // the least time between two checks, so that a burst of changes gives one event
)

// Follow implements status.Service.
func (b *Board) Follow(ctx context.Context, key string, fn func(v1.Event) error) error {
	age, err := b.catchUp(ctx)
	if err != nil {
		return err
	}

	var only *gallery.VersionRef
	if key != "" {
		if only, err = b.named(ctx, key, age); err != nil {
			return err
		}
	}
	if err := fn(v1.Event{Type: "hello", StateAge: age}); err != nil {
		return err
	}

	sent := map[gallery.VersionRef]v1.VersionStatus{}
	last := b.o.Clock.Now()
	for {
		looked := time.Now()
		v, watch := b.o.State.Watched()
		busy, emitted, err := b.emit(ctx, v, only, sent, fn)
		if err != nil {
			return err
		}

		if emitted {
			last = b.o.Clock.Now()
		} else if b.o.Clock.Now().Sub(last) > keepAliveInterval {
			if age, err = b.catchUp(ctx); err != nil {
				return err
			}
			if err := fn(v1.Event{Type: "hello", StateAge: age}); err != nil {
				return err
			}
			last = b.o.Clock.Now()
		}

		wait := keepAliveInterval
		if busy {
			wait = tick
		}
		if err := waitForChange(ctx, watch, wait, looked.Add(b.spacing())); err != nil {
			return err
		}

		if age > 0 { // a busy stream is never silent, so the client would not learn that the state is current again
			if age, err = b.catchUp(ctx); err == nil && age == 0 {
				err = fn(v1.Event{Type: "hello"})
			}
			if err != nil {
				return err
			}
		}
	}
}

// named resolves the version that a key names. The key may end in "latest".
func (b *Board) named(ctx context.Context, key string, age float64) (*gallery.VersionRef, error) {
	p := strings.Split(key, "/")
	if len(p) != 3 {
		return nil, &gallery.Error{Kind: gallery.ErrInvalid, Field: "version", Message: "must be gallery/image/version"}
	}
	row, err := b.find(ctx, b.o.State.View(), p[0], p[1], p[2], age)
	if err != nil {
		return nil, err
	}
	return &row.Ref, nil
}

// emit sends the changes since its last call, for one version or, if only is nil, for all. busy reports that a transfer
// is running. Versions are tracked by reference, because names repeat across subscriptions.
func (b *Board) emit(ctx context.Context, v *state.View, only *gallery.VersionRef,
	sent map[gallery.VersionRef]v1.VersionStatus, fn func(v1.Event) error) (busy, emitted bool, err error) {
	gone := map[gallery.VersionRef]bool{}
	for ref := range sent {
		gone[ref] = true
	}

	var rows []*gallery.ImageVersion
	var live map[gallery.ReplicaKey]detail
	if only == nil {
		rows, live = v.AllVersions(), b.o.Transfers.live(ctx, v)
	} else if row := v.Version(*only); row != nil {
		rows, live = append(rows, row), b.o.Transfers.liveOf(ctx, v, row)
	}

	for _, row := range rows {
		delete(gone, row.Ref)
		s := b.version(v, row, live)
		busy = busy || s.State == string(gallery.AggregatedInProgress) || s.State == string(gallery.AggregatedUnknown)
		if old, ok := sent[row.Ref]; ok && reflect.DeepEqual(old, s) {
			continue
		}
		sent[row.Ref] = s
		emitted = true
		if err := fn(v1.Event{Type: "version", Key: row.Ref.String(), Version: &s}); err != nil {
			return busy, emitted, err
		}
	}

	for ref := range gone {
		delete(sent, ref)
		emitted = true
		if err := fn(v1.Event{Type: "deleted", Key: ref.String()}); err != nil {
			return busy, emitted, err
		}
	}
	return busy, emitted, nil
}

// spacing is the least time between two events. It grows with the regions, as do the size and the rate of changes.
func (b *Board) spacing() time.Duration {
	return min(tick, minEventInterval*time.Duration(max(1, len(b.o.State.View().Regions())/5)))
}

// waitForChange returns when the watched state changes or d has passed. After a change it returns no sooner than earliest.
func waitForChange(ctx context.Context, watch *state.Watch, d time.Duration, earliest time.Time) error {
	bounded, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	if watch.Wait(bounded) == nil {
		_ = backoff.Sleep(ctx, time.Until(earliest))
	}
	return ctx.Err()
}
