// Package nodetest adapts functions to the interfaces that a node's components receive, for their tests.
package nodetest

import (
	"context"
	"time"

	"loggia/fsm/command"
	"loggia/fsm/state"
)

// State is a raftclient.State.
type State func() *state.View

func (f State) View() *state.View                    { return f() }
func (f State) Watched() (*state.View, *state.Watch) { return f().Watched() }

// Barrier is a raftclient.ReadBarrier that fails with the function's error. The nil Barrier always passes.
type Barrier func(ctx context.Context) error

func (f Barrier) Barrier(ctx context.Context, _ string) (time.Duration, bool, error) {
	if f == nil {
		return 0, false, nil
	}
	return 0, false, f(ctx)
}

// Log is a raftclient.Reporter and a raftclient.Writer that ignores the header.
type Log func(context.Context, command.Command) (command.Result, error)

func (f Log) Report(ctx context.Context, c command.Command) (command.Result, error) { return f(ctx, c) }

func (f Log) Propose(ctx context.Context, _ command.Header, c command.Command) (command.Result, error) {
	return f(ctx, c)
}

// Clock is a steady.Source.
type Clock func() time.Time

func (f Clock) Now() time.Time { return f() }
