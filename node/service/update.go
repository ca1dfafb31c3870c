package service

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strconv"
	"strings"

	"loggia/api/audit"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/fsm/state"
	"loggia/gallery"
)

// updateAttempts limits how often an update is retried after losing against a concurrent write.
const updateAttempts = 8

// target tells update how to read and write one resource.
type target[T any] struct {
	subscription gallery.SubscriptionID
	name         string // unique among resources of type T in the subscription; shown in errors
	// load returns the stored row, or nil.
	load func(v *state.View) *T
	// blank is the row that the change of a new resource starts from.
	blank T
	meta  func(row *T) (etag uint64, location gallery.RegionName)
	// command fills in defaults, checks permissions on sources and builds the command. old is nil for a new resource.
	command func(v *state.View, row, old *T, unchanged command.Precondition) (command.Command, error)
}

// update is the one read-modify-write loop. The change edits a copy of the stored row, so fields that it does not
// know are preserved, and the command is conditional on the etag that was read, so no concurrent write is lost.
func update[T any](ctx context.Context, s *core, t target[T], w resource.Write, change resource.Change[T]) (T, error) {
	var zero T
	unlock, err := s.lock(ctx, fmt.Sprintf("%T/%s/%s", zero, t.subscription, strings.ToLower(t.name)))
	if err != nil {
		return zero, err
	}
	defer unlock()
	for attempt := 0; ; attempt++ {
		v := s.o.State.View()
		row, c, err := t.prepare(v, &w, change)
		switch {
		case err != nil:
			// A repeated request may fail only because its first run succeeded, as with If-None-Match.
			if first := firstResult[T](ctx, v); first != nil {
				return *first, nil
			}
			return zero, err
		case w.DryRun:
			return row, c.Check()
		}
		row, err = commit[T](withChangeNote(withAttempt(ctx, attempt), v, c), s, w, c)
		if !errors.Is(err, gallery.ErrPrecondition) || attempt+1 == updateAttempts {
			return row, err
		}
	}
}

// prepare applies the change to the row in v and builds the command. It completes the operation of w.
func (t target[T]) prepare(v *state.View, w *resource.Write, change resource.Change[T]) (T, command.Command, error) {
	old := t.load(v)
	row := t.blank
	kind := gallery.OperationCreate
	if old != nil {
		var err error
		if row, err = deepCopy(old); err != nil {
			return row, nil, err
		}
		kind = gallery.OperationUpdate
	} else if w.MustExist {
		return row, nil, notFound("update", t.name)
	}
	etag, _ := t.meta(&row)
	if err := w.If.Check(t.name, etag); err != nil {
		return row, nil, err
	}
	if err := change(&row); err != nil {
		return row, nil, err
	}
	c, err := t.command(v, &row, old, command.Precondition{ETag: etag, Absent: old == nil})
	if w.Operation != nil {
		operation := *w.Operation
		operation.Kind = kind
		_, operation.Location = t.meta(&row)
		w.Operation = &operation
	}
	return row, c, err
}

// deepCopy copies a row with its maps and slices. Rows in the state are shared and must not be modified.
func deepCopy[T any](row *T) (T, error) {
	var out T
	encoded, err := command.Marshal(row)
	if err == nil {
		err = command.Unmarshal(encoded, &out)
	}
	return out, err
}

// lock queues this node's updates of one resource, so that they do not use up each other's attempts.
func (s *core) lock(ctx context.Context, key string) (unlock func(), err error) {
	done := make(chan struct{})
	for {
		holder, held := s.updating.LoadOrStore(key, done)
		if !held {
			return func() {
				s.updating.Delete(key)
				close(done)
			}, nil
		}
		select {
		case <-holder.(chan struct{}):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// withAttempt gives each retry its own idempotency key, because the state remembers the earlier failure.
func withAttempt(ctx context.Context, attempt int) context.Context {
	c := resource.CallerOf(ctx)
	if attempt == 0 || c.RequestID == "" {
		return ctx
	}
	c.RequestID += "/" + strconv.Itoa(attempt)
	return resource.WithCaller(ctx, c)
}

// firstResult returns the row that an earlier run of this request wrote, or nil.
func firstResult[T any](ctx context.Context, v *state.View) *T {
	if resource.CallerOf(ctx).RequestID == "" {
		return nil
	}
	for attempt := range updateAttempts {
		request := v.Request(resource.CallerOf(withAttempt(ctx, attempt)).RequestID)
		if request == nil || v.Meta().Time.Sub(request.Time) > machine.RequestLife {
			break
		}
		if result, err := command.DecodeResult(request.Result); err == nil && result.Err == nil {
			row, _ := result.Value.(*T)
			return row
		}
	}
	return nil
}

// withChangeNote tells the activity log whether a write creates or edits its resource, since Azure has one operation
// name for both. v is the state from which the command was built.
func withChangeNote(ctx context.Context, v *state.View, c command.Command) context.Context {
	switch c := c.(type) {
	case *command.GalleryPut:
		return audit.WithNote(ctx, createOrEdit(c.If))
	case *command.ImagePut:
		return audit.WithNote(ctx, createOrEdit(c.If))
	case *command.SnapshotPut:
		return audit.WithNote(ctx, createOrEdit(c.If))
	case *command.VersionPut:
		if c.Replaces != 0 {
			return audit.WithNote(ctx, versionChange(&c.Version, nil))
		}
		if !c.Restore { // apply notes a restore
			return audit.WithNote(ctx, versionChange(&c.Version, v.Version(c.Version.Ref)))
		}
	}
	return ctx
}

func createOrEdit(condition command.Precondition) string {
	if condition.Absent {
		return "create"
	}
	return "edit"
}

// versionChange names the settings that differ, but not their values: tags can hold secrets.
func versionChange(row, old *gallery.ImageVersion) string {
	switch {
	case old == nil && len(row.Imports) > 0:
		return "publish by import"
	case old == nil:
		return "publish"
	}
	var changed []string
	add := func(name string, differs bool) {
		if differs {
			changed = append(changed, name)
		}
	}
	after := row.Publishing
	before := old.Publishing
	add("regions", !reflect.DeepEqual(after.TargetRegions, before.TargetRegions) || after.ReplicaCount != before.ReplicaCount)
	add("exclude from latest", after.ExcludeFromLatest && !before.ExcludeFromLatest)
	add("include in latest", !after.ExcludeFromLatest && before.ExcludeFromLatest)
	add("end of life", !after.EndOfLife.Equal(before.EndOfLife))
	add("priority", after.Priority != before.Priority)
	add("safety profile", row.Safety != old.Safety)
	add("imported file", row.ImportedFile != old.ImportedFile)
	add("tags", !maps.Equal(row.Tags, old.Tags))
	return strings.TrimSuffix("edit: "+strings.Join(changed, ", "), ": ")
}
