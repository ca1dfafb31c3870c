package shell

import (
	"context"
	"os/exec"
	"strconv"
	"syscall"
)

// Command runs script with cmd.exe. When ctx ends, its process tree is killed.
func Command(ctx context.Context, script string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "cmd.exe")
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd.exe /d /s /c "` + script + `"`} // cmd.exe has its own quoting
	cmd.Cancel = func() error { return exec.Command("taskkill", "/t", "/f", "/pid", strconv.Itoa(cmd.Process.Pid)).Run() }
	return cmd
}
