// Package clierr defines the errors of the CLI that select an exit code.
package clierr

import (
	"errors"
	"fmt"
)

var (
	// ErrUsage marks bad arguments and input that breaks a rule.
	ErrUsage = errors.New("usage")
	// ErrSomeFailed marks a replication that failed in some regions.
	ErrSomeFailed = errors.New("some regions failed")
)

// Usagef formats an error that matches ErrUsage. It matches no other error, so that a cause cannot change the exit code.
func Usagef(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

type usageError struct{ error }

func (usageError) Is(target error) bool { return target == ErrUsage }
