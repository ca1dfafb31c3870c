package sdk

import (
	"context"
	"errors"

	"loggia/cmd/loggia/workflow/exit"
)

// The kinds of errors, one for each exit code of the loggia command. Each error of this package matches exactly one.
var (
	// ErrFailed is any failure that has no other kind (exit code 1).
	ErrFailed = exit.Kind(exit.Failed)
	// ErrUsage marks an invalid argument, option or image file (2).
	ErrUsage = exit.Kind(exit.Usage)
	// ErrNotFound means that a resource does not exist (3).
	ErrNotFound = exit.Kind(exit.NotFound)
	// ErrDenied means that the token is wrong, has expired or lacks a right (4).
	ErrDenied = exit.Kind(exit.Denied)
	// ErrConflict means that the cluster's state forbids the request, as a lock or a version with other content does (5).
	ErrConflict = exit.Kind(exit.Conflict)
	// ErrReplication means that a region has failed, or that a wait has lost its version or one of its regions (6).
	ErrReplication = exit.Kind(exit.SomeFailed)
	// ErrNoLeader means that the cluster has no leader, or that the outcome of a write is unknown (7).
	ErrNoLeader = exit.Kind(exit.NoLeader)
	// ErrUnreachable means that no node responds, or that a store, a key or a local file cannot be reached (8).
	ErrUnreachable = exit.Kind(exit.Unreachable)
	// ErrVerification means that data or a signature is not what it must be (9).
	ErrVerification = exit.Kind(exit.Verification)
	// ErrInterrupted means that the context has ended (130). A method's error then also matches the context's error.
	ErrInterrupted = exit.Kind(exit.Interrupted)
)

// ExitCode returns the exit code of an error's kind, or 0 for nil.
func ExitCode(err error) int { return exit.Code(err) }

// Explain gives an error of Client.API its kind, and makes its message name options instead of flags. It returns nil for nil.
func Explain(err error) error { return connectTerms.explain(context.Background(), err) }

// explain is Explain for the error of a call with the context ctx.
func (t terms) explain(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	e := &callError{message: t.rephrase(err.Error()), kind: exit.Kind(exit.Code(err)), cause: err}
	// A request that ctx has cut short can fail in many ways. The two kinds below are never such a consequence.
	if ctx.Err() != nil && e.kind != ErrUsage && e.kind != ErrReplication {
		e.kind, e.ended = ErrInterrupted, ctx.Err()
	}
	if e.kind == ErrFailed && errors.Is(err, context.DeadlineExceeded) { // Explain does not get the call's context
		e.kind = ErrInterrupted
	}
	return e
}

type callError struct {
	message     string
	kind, cause error
	ended       error // the context's error, if it has ended
}

func (e *callError) Error() string { return e.message }

func (e *callError) Unwrap() error { return e.cause }

func (e *callError) Is(target error) bool { return target == e.kind || target == e.ended }
