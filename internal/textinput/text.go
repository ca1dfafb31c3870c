// Package textinput reads small files and values in the forms that editors save and people type.
package textinput

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// MaxFileSize is the largest file that ReadFile accepts, in bytes.
const MaxFileSize = 4 << 20

const byteOrderMark = "\ufeff"

// ReadFile returns the normalized content of a text file. It returns ErrSecretAsPath if path looks like a secret.
func ReadFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil && LooksLikeSecret(path) {
		return nil, ErrSecretAsPath
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, MaxFileSize+1))
	if err != nil {
		return nil, err
	}
	if len(b) > MaxFileSize {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, MaxFileSize)
	}
	return Normalize(b), nil
}

// Normalize converts text to UTF-8 with LF line endings. It decodes UTF-16 that starts with a byte order mark.
// It removes byte order marks at the start of any line, because bundles are made by concatenating files.
func Normalize(b []byte) []byte {
	b = bytes.ReplaceAll(Decode(b), []byte("\r\n"), []byte("\n"))
	b = bytes.ReplaceAll(b, []byte("\r"), []byte("\n"))
	out := make([]byte, 0, len(b))
	for line := range bytes.Lines(b) {
		out = append(out, bytes.TrimLeft(line, byteOrderMark)...)
	}
	return out
}

// Decode converts UTF-16 that starts with a byte order mark to UTF-8, and removes a leading mark from UTF-8. Malformed
// UTF-16 becomes U+FFFD. It returns other bytes unchanged.
func Decode(b []byte) []byte {
	decoded, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), b) // neither decoder rejects any input
	return decoded
}

// Trim removes surrounding whitespace and a leading byte order mark, which VAR=$(cat FILE) carries over.
func Trim(s string) string {
	return strings.TrimSpace(strings.TrimPrefix(s, byteOrderMark))
}

// List splits a comma-separated list. It trims the items and drops empty ones.
func List(s string) []string {
	var items []string
	for item := range strings.SplitSeq(s, ",") {
		item = Trim(item)
		if item != "" {
			items = append(items, item)
		}
	}
	return items
}

// Choice returns the choice that text spells in any case. It returns other text unchanged, for validation to refuse.
func Choice[T ~string](text string, choices ...T) T {
	for _, choice := range choices {
		if strings.EqualFold(text, string(choice)) {
			return choice
		}
	}
	return T(text)
}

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
