package pull

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"loggia/internal/hostfs"
)

// RemoveLeftovers removes the unfinished files of earlier pulls to out, except those that a pull is writing.
func RemoveLeftovers(out string) {
	if target, err := filepath.EvalSymlinks(out); err == nil {
		out = target
	}
	(&output{name: out}).removeLeftovers()
}

// leftover matches the suffix that an unfinished file's name adds to the output's name.
var leftover = regexp.MustCompile(`^\.[0-9a-f]{12}(\.[a-z0-9-]+)?\.partial$`)

// removeLeftovers removes unlocked unfinished files from pulls of other content to this output. They are hidden files
// and would otherwise stay forever. Errors are ignored.
func (o *output) removeLeftovers() {
	dir, base := filepath.Split(o.name)
	entries, err := os.ReadDir(filepath.Clean(dir + "."))
	if err != nil {
		return
	}
	for _, e := range entries {
		rest, ok := strings.CutPrefix(e.Name(), "."+base)
		if !ok || !e.Type().IsRegular() || !leftover.MatchString(rest) || e.Name() == filepath.Base(o.partial) {
			continue
		}
		name := filepath.Join(dir, e.Name())
		f, err := hostfs.OpenFile(name, os.O_RDONLY, 0)
		if err != nil {
			continue
		}
		if _, err := lockFile(f, name); err == nil {
			_ = os.Remove(packedOf(name))
			_ = os.Remove(name)
		}
		_ = f.Close()
	}
}
