//go:build unix

package shell

import (
	"context"
	"os/exec"
	"syscall"
)

// Command runs script with bash, or with sh where there is none. When ctx ends, its process group is killed.
func Command(ctx context.Context, script string) *Cmd {
	program, err := exec.LookPath("bash")
	if err != nil {
		program = "/bin/sh"
	}
	return Program(ctx, program, "-c", script)
}

// Program runs a program without a shell. When ctx ends, its process group is killed.
func Program(ctx context.Context, program string, args ...string) *Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without a terminal, a prompt fails instead of hanging
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	return &Cmd{Cmd: cmd}
}
