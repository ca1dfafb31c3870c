package e2e

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"
)

// TestGettingStarted runs the sh blocks of the page in one shell, which stops at the first failure.
func TestGettingStarted(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/guide/01-quick-start.md")
	if err != nil {
		t.Fatal(err)
	}
	script := ""
	for _, block := range regexp.MustCompile("(?ms)^```sh\n(.*?)^```").FindAllSubmatch(page, -1) {
		script += string(block[1])
	}
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-exc", script)
	shell.Dir = t.TempDir()
	shell.Env = environment(t.TempDir(), "PATH="+filepath.Dir(loggia)+":"+os.Getenv("PATH"))
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.WaitDelay = 5 * time.Second
	if out, err := shell.CombinedOutput(); err != nil {
		if shell.Process != nil {
			_ = syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) // the cluster runs in the background
		}
		t.Fatalf("%v\n%s", err, out)
	}
	if info, err := os.Stat(filepath.Join(shell.Dir, "pulled.raw")); err != nil || info.Size() == 0 {
		t.Errorf("the page did not pull an image: %v", err)
	}
}
