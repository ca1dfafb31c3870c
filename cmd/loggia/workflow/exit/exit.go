// Package exit maps errors to the exit codes of commands, and to the error kinds of the Go package.
package exit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/appinstall"
	"loggia/internal/clierr"
	"loggia/transfer/pull"
)

// The exit codes, part of the interface for scripts.
const (
	OK           = 0
	Failed       = 1 // anything not below
	Usage        = 2 // bad arguments, or input that breaks a rule
	NotFound     = 3
	Denied       = 4 // the token is wrong, expired or not allowed to do this
	Conflict     = 5
	SomeFailed   = 6 // some regions failed
	NoLeader     = 7
	Unreachable  = 8 // no node answered, or a store or file cannot be reached
	Verification = 9
	Interrupted  = 130
)

// codes maps errors to exit codes, and the first match counts. The first row of each code is its kind.
var codes = []struct {
	kind error
	code int
}{
	{clierr.ErrUsage, Usage},
	{clierr.ErrSomeFailed, SomeFailed},
	{errors.New("failed"), Failed},
	{errors.New("not found"), NotFound},
	{errors.New("denied"), Denied},
	{errors.New("conflict"), Conflict},
	{errors.New("no leader"), NoLeader},
	{errors.New("unreachable"), Unreachable},
	{errors.New("verification failed"), Verification},
	{errors.New("interrupted"), Interrupted},

	// These two errors also match the kind of the response that caused them, so they must precede those kinds.
	{gallery.ErrUnknownOutcome, NoLeader},
	{client.ErrOldNode, Conflict},
	{gallery.ErrVerification, Verification},
	{gallery.ErrNotFound, NotFound},
	{gallery.ErrInvalid, Usage},
	{gallery.ErrConflict, Conflict},
	{gallery.ErrImmutable, Conflict},
	{gallery.ErrPrecondition, Conflict},
	{gallery.ErrNotAllowed, Conflict},
	{gallery.ErrUnauthenticated, Denied},
	{gallery.ErrForbidden, Denied},
	{gallery.ErrNoLeader, NoLeader},
	{gallery.ErrKeyUnavailable, Unreachable},
	{gallery.ErrUnavailable, Unreachable},
	{client.ErrRejected, Unreachable},
	{context.Canceled, Interrupted},
	{appinstall.ErrInvalid, Usage},
	{appinstall.ErrNotInstalled, NotFound},
	{pull.ErrOutput, Usage},
}

// Code returns the exit code of a command that returned err.
func Code(err error) int {
	if err == nil {
		return OK
	}
	if script, ok := errors.AsType[*appinstall.ScriptError](err); ok {
		return script.ExitCode
	}
	for _, e := range codes {
		if errors.Is(err, e.kind) {
			return e.code
		}
	}
	switch {
	case publish.InvalidInput(err):
		return Usage
	case errors.Is(err, fs.ErrNotExist):
		return Unreachable
	}
	return Failed
}

// Kind returns the error that stands for all failures with an exit code, or nil if no failure has that code.
func Kind(code int) error {
	for _, e := range codes {
		if e.code == code {
			return e.kind
		}
	}
	return nil
}

// AfterSignal returns the error that a command exits with, given its context and the error that it returned. Once a
// signal has canceled ctx, any failure, such as that of a request, counts as an interruption. Only the failure of an
// application's script and an error from Shutdown keep their own exit codes.
func AfterSignal(ctx context.Context, err error) error {
	_, isScript := errors.AsType[*appinstall.ScriptError](err)
	_, isShutdown := errors.AsType[shutdownError](err)
	upload, isUpload := errors.AsType[*publish.UploadError](err)
	switch {
	case err == nil || ctx.Err() == nil || isScript || isShutdown:
		return err
	case errors.As(err, new(Interruption)):
		return Interruption(err.Error())
	case isUpload:
		return Interruption("interrupted while uploading " + upload.Path + "; " + howToResume(upload))
	case errors.Is(err, gallery.ErrUnknownOutcome):
		return Interruption(describeUnknownOutcome(err))
	case errors.Is(err, context.Canceled) && Code(err) == Interrupted:
		return err
	}
	return Interruption("interrupted: " + err.Error())
}

func howToResume(upload *publish.UploadError) string {
	switch {
	case !upload.Resumable:
		return "this upload cannot resume, so the same command starts it again"
	case upload.Fresh:
		return "run the command again without --fresh to resume"
	}
	return "run the same command again to resume"
}

// describeUnknownOutcome words a write that a signal has cut off. It keeps what callers have added to the request's error,
// and drops the URL and the error code.
func describeUnknownOutcome(err error) string {
	const text = "interrupted; the last request may have taken effect, so check before you repeat it"
	if request, ok := errors.AsType[*gallery.Error](err); ok && errors.Is(request, context.Canceled) {
		return strings.Replace(err.Error(), request.Error(), text, 1)
	}
	return text + ": " + err.Error()
}

// Shutdown marks the result of the last steps of a command that normally runs until it gets a signal. The signal started
// those steps and did not interrupt them, so their failure keeps its exit code. Shutdown returns nil if err is nil.
func Shutdown(err error) error {
	if err == nil {
		return nil
	}
	return shutdownError{err}
}

type shutdownError struct{ error }

func (e shutdownError) Unwrap() error { return e.error }

// Interruption is the error of a wait that the user ended. It has the exit code of a canceled context.
type Interruption string

func (i Interruption) Error() string { return string(i) }

func (Interruption) Is(target error) bool { return target == context.Canceled }

// StoppedWaiting returns err, with a note on the work that continues if the wait was interrupted or timed out.
func StoppedWaiting(ctx context.Context, err error, continues string) error {
	switch {
	case err == nil || ctx.Err() == nil:
		return err
	case errors.Is(ctx.Err(), context.Canceled):
		return Interruption("stopped waiting; " + continues)
	}
	return fmt.Errorf("%w; %s", context.Cause(ctx), continues)
}
