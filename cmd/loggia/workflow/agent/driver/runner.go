package driver

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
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

func (e *CommandError) Unwrap() error { return e.Err }

// Run returns a command's standard output. stdin may be nil. After the timeout, it kills the command and its children.
func (r Runner) Run(ctx context.Context, stdin io.Reader, program string, args ...string) ([]byte, error) {
	timeout := cmp.Or(r.Timeout, DefaultTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("killed after %s", timeout))
	defer cancel()
	stdout, stderr := &limitedBuffer{limit: maxOutput}, &limitedBuffer{limit: maxErrorOutput}
	cmd := shell.Program(ctx, program, args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.Env = stdin, stdout, stderr, append(os.Environ(), r.Env...)
	cmd.WaitDelay = 5 * time.Second // a detached worker may keep the pipes open
	err := cmd.Run()
	switch {
	case err != nil && ctx.Err() != nil:
		err = context.Cause(ctx)
	case err == nil && stdout.truncated:
		err = fmt.Errorf("printed more than %d MiB", maxOutput>>20)
	case err == nil:
		return stdout.buf.Bytes(), nil
	}
	name := strings.Join(append([]string{program}, args[:min(len(args), 2)]...), " ")
	return stdout.buf.Bytes(), &CommandError{Command: name, Stderr: strings.TrimSpace(stderr.buf.String()), Err: err}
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
