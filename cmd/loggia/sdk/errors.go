package sdk

import (
	"context"
	"errors"

	"loggia/cmd/loggia/workflow/exit"
	"loggia/gallery"
	"loggia/internal/remedy"
)

// The kinds of errors, one for each exit code of the loggia command. Each error of this package matches exactly one,
// except that of an expired context.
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
	// ErrInterrupted is context.Canceled, which a canceled call returns as it is (130), unless the outcome of a write is
	// unknown. After a deadline, the error matches context.DeadlineExceeded and its cause instead, with the same exit code.
	ErrInterrupted = context.Canceled
)

// ExitCode returns the exit code of an error's kind, or 0 for nil.
func ExitCode(err error) int {
	code := exit.Code(err)
	if code == exit.Failed && errors.Is(err, context.DeadlineExceeded) {
		return exit.Interrupted
	}
	return code
}

// Explain gives an error of Client.API its kind, and makes its remedy name options instead of flags. It returns nil for nil.
func Explain(err error) error { return explain(context.Background(), connectTerms, err) }

// explain is Explain for the error of a call with the context ctx.
func explain(ctx context.Context, words remedy.Words, err error) error {
	if err == nil {
		return nil
	}
	code, ended := ExitCode(err), ctx.Err()
	e := &callError{message: words.Text(err), kind: exit.Kind(code), cause: err}
	// A request that ctx has cut short can fail in many ways. These two kinds are never such a consequence.
	if ended == nil || code == exit.Usage || code == exit.SomeFailed {
		if code == exit.Interrupted {
			e.ended = ErrInterrupted
		}
		return e
	}

	// The caller needs to know of a write that may have taken effect, and of a failure that has used up the time.
	onlyEnded := errors.Is(ended, context.Canceled) || err == ended
	if onlyEnded && !errors.Is(err, gallery.ErrUnknownOutcome) {
		return ended
	}
	e.kind, e.ended = exit.Kind(exit.Interrupted), ended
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
