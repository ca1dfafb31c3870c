package main

import (
	"context"
	"errors"
	"io/fs"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/appinstall"
	"loggia/transfer/image"
	"loggia/transfer/pull"
)

// The exit codes, part of the interface for scripts.
const (
	exitOK           = 0
	exitFailed       = 1 // anything not below
	exitUsage        = 2 // bad arguments, or input that breaks a rule
	exitNotFound     = 3
	exitDenied       = 4 // the token is wrong, expired or not allowed to do this
	exitConflict     = 5
	exitSomeFailed   = 6 // some regions failed
	exitNoLeader     = 7
	exitUnreachable  = 8 // no node answered, or a store or file cannot be reached
	exitVerification = 9
	exitInterrupted  = 130
)

var exitTable = []struct {
	kind error
	code int
}{
	{clierr.ErrUsage, exitUsage},
	{clierr.ErrSomeFailed, exitSomeFailed},
	{gallery.ErrVerification, exitVerification},
	{gallery.ErrNotFound, exitNotFound},
	{gallery.ErrInvalid, exitUsage},
	{gallery.ErrConflict, exitConflict},
	{gallery.ErrImmutable, exitConflict},
	{gallery.ErrPrecondition, exitConflict},
	{gallery.ErrNotAllowed, exitConflict},
	{gallery.ErrUnauthenticated, exitDenied},
	{gallery.ErrForbidden, exitDenied},
	{gallery.ErrNoLeader, exitNoLeader},
	{gallery.ErrUnknownOutcome, exitNoLeader},
	{gallery.ErrKeyUnavailable, exitUnreachable},
	{gallery.ErrUnavailable, exitUnreachable},
	{client.ErrRejected, exitUnreachable},
	{context.Canceled, exitInterrupted},
	{diskformat.ErrEmpty, exitUsage},
	{diskformat.ErrNotRegular, exitUsage},
	{diskformat.ErrUnaligned, exitUsage},
	{diskformat.ErrFormat, exitUsage},
	{diskformat.ErrTruncated, exitUsage},
	{diskformat.ErrInconsistent, exitUsage},
	{diskformat.ErrExternal, exitUsage},
	{diskformat.ErrEncrypted, exitUsage},
	{diskformat.ErrUnsupported, exitUsage},
	{diskformat.ErrTooLarge, exitUsage},
	{diskformat.ErrChanged, exitUsage},
	{image.ErrChecksum, exitUsage},
	{appinstall.ErrInvalid, exitUsage},
	{appinstall.ErrNotInstalled, exitNotFound},
	{pull.ErrOutput, exitUsage},
	{fs.ErrNotExist, exitUnreachable},
}

// exitCode returns the exit code of a command that returned err.
func exitCode(err error) int {
	if err == nil {
		return exitOK
	}
	if script, ok := errors.AsType[*appinstall.ScriptError](err); ok {
		return script.ExitCode
	}
	for _, e := range exitTable {
		if errors.Is(err, e.kind) {
			return e.code
		}
	}
	return exitFailed
}
