package main

import (
	"context"
	"errors"
	"fmt"
)

// interruption is the error of a wait that the user ended. It has the exit code of a canceled context.
type interruption string

func (i interruption) Error() string      { return string(i) }
func (interruption) Is(target error) bool { return target == context.Canceled }

// stoppedWaiting returns err, with a note on the work that continues if the wait was interrupted or timed out.
func stoppedWaiting(ctx context.Context, err error, continues string) error {
	switch {
	case err == nil || ctx.Err() == nil:
		return err
	case errors.Is(ctx.Err(), context.Canceled):
		return interruption("stopped waiting; " + continues)
	}
	return fmt.Errorf("%w; %s", context.Cause(ctx), continues)
}
