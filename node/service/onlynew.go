package service

import (
	"context"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
)

// putIf is put for a row without an etag, whose command has no precondition. It honors If-None-Match: *, and refuses the
// write with the message that taken returns, unless that is empty. Only the leader writes, so its lock orders the writes of a kind.
func putIf[T any](ctx context.Context, s *core, condition resource.Condition, c command.Command, taken func() string) (T, error) {
	var zero T
	unlock, err := s.lock(ctx, c.Kind().String())
	if err != nil {
		return zero, err
	}
	defer unlock()
	if message := taken(); condition.Absent && message != "" && !s.repeated(ctx, c.Kind()) {
		return zero, errorf(gallery.ErrPrecondition, "%s", message)
	}
	return put[T](ctx, s, c)
}
