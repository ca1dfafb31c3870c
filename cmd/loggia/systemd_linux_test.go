package main

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"loggia/node/config"
)

func TestServerPanicEndsWithASignal(t *testing.T) {
	if os.Getenv("LOGGIA_TEST_PANIC") != "" {
		_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &syscall.Rlimit{})
		_ = serve(t.Context(), "dev", func() (config.Options, error) { panic("bug") }, io.Discard)
	}
	child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "LOGGIA_TEST_PANIC=1")
	out, _ := child.CombinedOutput()
	if status := child.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGABRT {
		t.Errorf("%v, want SIGABRT:\n%s", child.ProcessState, out)
	}
}

func TestJournalPriorities(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "journal"))
	var stat syscall.Stat_t
	if err != nil || syscall.Fstat(int(f.Fd()), &stat) != nil {
		t.Fatal("cannot create the stream", err)
	}
	defer f.Close()
	t.Setenv("JOURNAL_STREAM", "1:1")
	newLogger("text", slog.LevelInfo, f).Warn("another stream")
	t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", stat.Dev, stat.Ino))
	log := newLogger("text", slog.LevelInfo, f).With("node", "a")
	log.Warn("w")
	log.Info("i")
	log.Error("e")
	got, _ := os.ReadFile(f.Name())
	if !regexp.MustCompile(`^time=.*\n<4>time=.*\n<6>time=.*\n<3>time=.*node=a\n$`).Match(got) {
		t.Errorf("log:\n%s", got)
	}
}

func TestNBDWithoutHome(t *testing.T) {
	t.Setenv("HOME", "")
	t.Setenv("XDG_CACHE_HOME", "")
	o := nbdOptions{socket: "disk.sock"}
	if err := o.resolve("0600", "1GiB"); err != nil || !filepath.IsAbs(o.lazy.CacheDir) {
		t.Errorf("cache %q: %v", o.lazy.CacheDir, err)
	}
}
