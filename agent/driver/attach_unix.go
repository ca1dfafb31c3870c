//go:build unix

package driver

import (
	"context"
	"fmt"

	"loggia/internal/shell"
)

// watchdogScript reads a process group's id, and kills the group if its input ends before a second line.
const watchdogScript = `read group && { read finished || kill -s KILL -- "-$group"; }`

// runAttached runs a command that must not outlive the agent, because it would race with the next agent's commands. A
// parent-death signal would miss the command's children, so a watchdog waits for the end of a pipe from the agent.
func runAttached(cmd *shell.Cmd) error {
	watchdog := shell.Program(context.Background(), "/bin/sh", "-c", watchdogScript)
	pipe, err := watchdog.StdinPipe()
	if err != nil || watchdog.Start() != nil { // such as in a container without a shell, which ends with the agent
		return cmd.Run()
	}
	defer func() {
		pipe.Close()
		_ = watchdog.Wait()
	}()
	if err := cmd.Start(); err != nil {
		return err
	}
	fmt.Fprintln(pipe, cmd.Process.Pid)
	defer fmt.Fprintln(pipe)
	return cmd.Wait()
}
