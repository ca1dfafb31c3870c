package pull

import "path/filepath"

// RemoveLeftovers removes the unfinished files of earlier pulls to out, except those that a pull is writing.
func RemoveLeftovers(out string) {
	if target, err := filepath.EvalSymlinks(out); err == nil {
		out = target
	}
	(&output{name: out}).removeLeftovers()
}
