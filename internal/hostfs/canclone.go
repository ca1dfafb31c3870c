package hostfs

import (
	"os"
	"path/filepath"
)

// CanClone reports whether a new file in the same directory can share the first block of this one.
func CanClone(path string) bool {
	align := CloneAlignment(filepath.Dir(path))
	if align == 0 {
		return false
	}
	src, err := os.Open(path)
	if err != nil {
		return false
	}
	defer src.Close()
	dst, err := CreateUnlinked(filepath.Dir(path), ".loggia-")
	if err != nil {
		return false
	}
	defer dst.Close()
	return Clone(dst, 0, src, 0, align) == nil
}
