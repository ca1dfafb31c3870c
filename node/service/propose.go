package service

import (
	"context"
	"fmt"
	"time"

	"loggia/api/audit"
	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
)

// submit commits a command in the caller's name. Every write of this package goes through it.
func (s *core) submit(ctx context.Context, w resource.Write, c command.Command) (command.Result, error) {
	if w.DryRun {
		return command.Result{}, c.Check()
	}
	who := resource.CallerOf(ctx)
	header := command.Header{RequestID: who.RequestID, Principal: who.Principal, Time: time.Now(), Operation: w.Operation}
	_, logged := c.(command.UserCommand)
	if logged && s.logsActivity() {
		header.Origin = new(s.originOf(ctx, c))
	}
	if resource.IsDryRun(ctx) {
		return command.Result{}, s.tryInSandbox(ctx, header, c)
	}
	result, err := s.o.Log.Propose(ctx, header, c)
	if err != nil {
		return result, err
	}
	if logged {
		audit.Committed(ctx)
	}
	return result, result.Failure()
}

// originOf returns the origin of a user's command, with a note that describes the command.
func (s *core) originOf(ctx context.Context, c command.Command) gallery.Origin {
	if note := eventNote(s.o.State.View(), c); note != "" {
		ctx = audit.WithNote(ctx, note)
	}
	return audit.OriginOf(ctx)
}

// repeated reports whether the caller's request has already succeeded with a command of this kind. A deletion that
// looks up its target checks this first, because the target is gone after the first run.
func (s *core) repeated(ctx context.Context, kind command.Kind) bool {
	_, ok := s.firstResult(ctx, kind)
	return ok
}

// firstResult returns the result of a request for which repeated is true.
func (s *core) firstResult(ctx context.Context, kind command.Kind) (value any, ok bool) {
	v := s.o.State.View()
	request := v.Request(resource.CallerOf(ctx).RequestID)
	if request == nil || command.Kind(request.Kind) != kind || v.Meta().Time.Sub(request.Time) > machine.RequestLife {
		return nil, false
	}
	first, err := command.DecodeResult(request.Result)
	return first.Value, err == nil && first.Err == nil
}

// commit submits a command whose result is a T.
func commit[T any](ctx context.Context, s *core, w resource.Write, c command.Command) (T, error) {
	var zero T
	result, err := s.submit(ctx, w, c)
	if err != nil {
		return zero, err
	}
	value, ok := result.Value.(*T)
	if !ok {
		return zero, fmt.Errorf("%s returned a %T instead of a %T", c.Kind(), result.Value, value)
	}
	return *value, nil
}

// propose is submit without options.
func (s *core) propose(ctx context.Context, c command.Command) (command.Result, error) {
	return s.submit(ctx, resource.Write{}, c)
}

// put is commit without options.
func put[T any](ctx context.Context, s *core, c command.Command) (T, error) {
	return commit[T](ctx, s, resource.Write{}, c)
}

func precondition(w resource.Write) command.Precondition { return command.Precondition(w.If) }
