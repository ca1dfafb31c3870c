package journal

import (
	"fmt"
	"os"
	"syscall"
)

// isJournal reports whether systemd connected f to the journal. A child with another stream inherits the variable too.
func isJournal(f *os.File) bool {
	info, err := f.Stat()
	if err != nil {
		return false
	}
	stat := info.Sys().(*syscall.Stat_t)
	return os.Getenv("JOURNAL_STREAM") == fmt.Sprintf("%d:%d", stat.Dev, stat.Ino)
}
