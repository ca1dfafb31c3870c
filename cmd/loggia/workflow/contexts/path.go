package contexts

import (
	"fmt"
	"os"
	"path/filepath"

	"loggia/internal/textinput"
)

// PermanentPath returns a path that works from any directory and more than once.
func PermanentPath(flag, path string) (string, error) {
	if path == "" {
		return "", nil
	}
	info, err := os.Stat(path)
	if textinput.LooksLikeSecret(path) {
		err = textinput.ErrSecretAsPath
	}
	if err != nil {
		return "", fmt.Errorf("%s: %w", flag, err)
	}
	if !info.Mode().IsRegular() {
		return "", fmt.Errorf("%s %q: must be a regular file, because it is read again later", flag, path)
	}
	return filepath.Abs(path)
}
