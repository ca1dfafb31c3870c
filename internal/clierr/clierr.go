// Package clierr defines the errors of the CLI that select an exit code.
package clierr

import (
	"errors"

	"loggia/internal/remedy"
)

var (
	// ErrUsage marks bad arguments and input that breaks a rule.
	ErrUsage = errors.New("usage")
	// ErrSomeFailed marks a replication that failed in some regions.
	ErrSomeFailed = errors.New("some regions failed")
)

// Usage returns an error with the text of err that matches only ErrUsage, so that the cause cannot change the exit code.
func Usage(err error) error { return usageError{err} }

// Usagef is Usage for a formatted message, which may have remedies among its arguments.
func Usagef(format string, args ...any) error { return usageError{remedy.Errorf(format, args...)} }

type usageError struct{ error }

func (usageError) Is(target error) bool { return target == ErrUsage }

func (e usageError) In(words remedy.Words) string { return words.Text(e.error) }
