package textinput

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// ErrSecretAsPath replaces an error that would print a secret. It matches fs.ErrNotExist.
var ErrSecretAsPath error = secretAsPathError{}

type secretAsPathError struct{}

func (secretAsPathError) Unwrap() error { return fs.ErrNotExist }

func (secretAsPathError) Error() string {
	return "no such file; the value looks like a key or token and is not shown; give the path of a file that holds it"
}

var (
	fileExtension = regexp.MustCompile(`\.[a-z][a-z0-9]{1,4}$`)
	longName      = regexp.MustCompile(`[^/\\]{32}`)
)

// LooksLikeSecret reports whether a value that should be a path is probably the key or token itself: it names no file,
// starts with no existing directory, has no file extension, and is long or of mixed case.
func LooksLikeSecret(value string) bool {
	const shortestSecret = 16
	if _, err := os.Lstat(value); err == nil || len(value) < shortestSecret {
		return false
	}
	if strings.Contains(value, "\n") {
		return true
	}
	for dir := filepath.Dir(value); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(dir); err == nil {
			return false
		}
	}
	return !fileExtension.MatchString(value) && (value != strings.ToLower(value) || longName.MatchString(value))
}
