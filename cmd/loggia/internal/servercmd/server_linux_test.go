package servercmd

import (
	"io"
	"os"
	"os/exec"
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
