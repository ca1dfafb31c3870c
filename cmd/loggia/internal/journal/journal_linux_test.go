package journal

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
)

func TestJournalPriorities(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "journal"))
	var stat syscall.Stat_t
	if err != nil || syscall.Fstat(int(f.Fd()), &stat) != nil {
		t.Fatal("cannot create the stream", err)
	}
	defer f.Close()
	t.Setenv("JOURNAL_STREAM", "1:1")
	NewLogger("text", slog.LevelInfo, f).Warn("another stream")
	t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", stat.Dev, stat.Ino))
	log := NewLogger("text", slog.LevelInfo, f).With("node", "a")
	log.Warn("w")
	log.Info("i")
	log.Error("e")
	got, _ := os.ReadFile(f.Name())
	if !regexp.MustCompile(`^time=.*\n<4>time=.*\n<6>time=.*\n<3>time=.*node=a\n$`).Match(got) {
		t.Errorf("log:\n%s", got)
	}
}
