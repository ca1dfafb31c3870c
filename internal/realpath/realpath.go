// Package realpath tells where a path leads, also if its last elements do not exist yet.
package realpath

import "path/filepath"

// Of returns the absolute form of path, in which the part that exists has no symbolic links.
func Of(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	parent := filepath.Dir(path)
	if parent == path {
		return path
	}
	return filepath.Join(Of(parent), filepath.Base(path))
}

// Within reports whether path leads to dir or below it.
func Within(path, dir string) bool {
	relative, err := filepath.Rel(Of(dir), Of(path))
	return err == nil && filepath.IsLocal(relative)
}
