package driver

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"loggia/internal/shell"
)

const (
	// DefaultTimeout limits one command. Importing a large disk can take long.
	DefaultTimeout = time.Hour
	maxOutput      = 32 << 20
	maxErrorOutput = 4 << 10
)

// Runner runs a platform's commands, without a shell.
type Runner struct {
	Timeout time.Duration // default DefaultTimeout
	Env     []string      // added to the agent's environment
	Dir     string        // the working directory; default: the agent's
}

// CommandError is a command that could not start, timed out or exited with an error.
type CommandError struct {
	Command string // the program and its first arguments
	Stderr  string
	Err     error
}

func (e *CommandError) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("%s: %v: %s", e.Command, e.Err, e.Stderr), ": ")
}

// Transcript returns the command, its exit status and its standard error as lines, ordered so that the last line says
// why the command failed. If the command exited by itself, that is the last line of its standard error. Otherwise it is
// the status, such as a signal or a timeout.
func (e *CommandError) Transcript() string {
	command := strings.Join(strings.Fields(e.Command), " ") // a script may have several lines
	status := fmt.Sprintf("%s: %v", command, e.Err)
	if exit, ok := errors.AsType[*exec.ExitError](e.Err); ok && exit.Exited() {
		return status + "\n" + e.Stderr
	}
	return e.Stderr + "\n" + status
}

func (e *CommandError) Unwrap() error { return e.Err }

// Run returns a command's standard output. stdin may be nil. The command and its children are killed after the timeout,
// and when the agent dies.
func (r Runner) Run(ctx context.Context, stdin io.Reader, program string, args ...string) ([]byte, error) {
	stdout := &limitedBuffer{limit: maxOutput}
	err := r.run(ctx, stdin, stdout, program, args)
	if err == nil && stdout.truncated {
		err = &CommandError{Command: commandName(program, args), Err: fmt.Errorf("printed more than %d MiB", maxOutput>>20)}
	}
	return stdout.buf.Bytes(), err
}

// Find fails if a program does not exist or cannot be run.
func (r Runner) Find(program string) error {
	if filepath.Base(program) != program && !filepath.IsAbs(program) && r.Dir != "" {
		program = filepath.Join(r.Dir, program)
	}
	_, err := exec.LookPath(program)
	if e, ok := errors.AsType[*exec.Error](err); ok {
		return fmt.Errorf("program %.200q: %w; the program and each argument are separate items of the list", e.Name, e.Err)
	}
	return err
}

// RunForStatus is Run for a command whose output matters only if it fails.
func (r Runner) RunForStatus(ctx context.Context, program string, args ...string) error {
	return r.run(ctx, nil, nil, program, args)
}

// run treats standard output like standard error if stdout is nil.
func (r Runner) run(ctx context.Context, stdin io.Reader, stdout io.Writer, program string, args []string) error {
	timeout := cmp.Or(r.Timeout, DefaultTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("killed after %s", timeout))
	defer cancel()
	stderr := &tailBuffer{}
	if stdout == nil {
		stdout = stderr
	}
	cmd := shell.Program(ctx, program, args...)
	cmd.Stdin = stdin
	cmd.Stdout = stdout
	cmd.Stderr = stderr
	cmd.Dir = r.Dir
	cmd.Env = append(os.Environ(), r.Env...)
	cmd.WaitDelay = 5 * time.Second // a detached worker may keep the pipes open
	err := runAttached(cmd)
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	return &CommandError{
		Command: commandName(program, args),
		Stderr:  strings.TrimSpace(string(*stderr)),
		Err:     cmp.Or(context.Cause(ctx), err),
	}
}

func commandName(program string, args []string) string {
	return strings.Join(append([]string{program}, args[:min(len(args), 2)]...), " ")
}

// tailBuffer keeps the last maxErrorOutput bytes, since progress messages precede an error.
type tailBuffer []byte

func (b *tailBuffer) Write(p []byte) (int, error) {
	*b = append(*b, p...)
	*b = (*b)[max(0, len(*b)-maxErrorOutput):]
	return len(p), nil
}

// limitedBuffer keeps the first bytes that it is given.
type limitedBuffer struct {
	buf       bytes.Buffer
	limit     int
	truncated bool
}

func (b *limitedBuffer) Write(p []byte) (int, error) {
	n := min(len(p), b.limit-b.buf.Len())
	b.buf.Write(p[:n])
	b.truncated = b.truncated || n < len(p)
	return len(p), nil
}
