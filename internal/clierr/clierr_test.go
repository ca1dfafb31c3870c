package clierr

import (
	"errors"
	"io/fs"
	"testing"
)

func TestUsageErrorHidesItsCause(t *testing.T) {
	err := Usagef("--file: %w", fs.ErrNotExist)
	if !errors.Is(err, ErrUsage) || errors.Is(err, fs.ErrNotExist) || err.Error() != "--file: file does not exist" {
		t.Errorf("%q must match ErrUsage and nothing else", err)
	}
}
