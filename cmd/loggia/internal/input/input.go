// Package input parses the arguments and flags that several commands take.
package input

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"loggia/api/azure/armid"
	"loggia/internal/clierr"
)

// ShortSharedName converts a /SharedGalleries or /CommunityGalleries id to GALLERY[/IMAGE[/VERSION]], and returns any
// other argument unchanged. Where the placeholder requires a version, the id of an image means the latest.
func ShortSharedName(arg, placeholder string) string {
	ref, ok := armid.ParseShared(arg)
	if !ok || !strings.Contains(placeholder, "GALLERY") {
		return arg
	}
	if ref.Image != "" && ref.Latest() && strings.Contains(placeholder, "IMAGE/VERSION") {
		ref.Version = "latest"
	}
	return strings.TrimRight(ref.Gallery.String()+"/"+ref.Image+"/"+ref.Version, "/")
}

func ParseDate(s string) (time.Time, error) {
	for _, layout := range []string{time.RFC3339, time.DateOnly} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, nil
		}
	}
	return time.Time{}, clierr.Usagef("--end-of-life: %q: must be a date such as 2030-01-31 or RFC 3339", s)
}

// CheckParentDirectory refuses the path of a new file whose directory does not exist.
func CheckParentDirectory(file string) error {
	dir := filepath.Dir(file)
	switch info, err := os.Stat(dir); {
	case errors.Is(err, fs.ErrNotExist):
		return clierr.Usagef("cannot write %s: the directory %s does not exist; create it first", file, dir)
	case errors.Is(err, syscall.ENOTDIR), err == nil && !info.IsDir():
		return clierr.Usagef("cannot write %s: %s is not a directory", file, dir)
	}
	return nil
}
