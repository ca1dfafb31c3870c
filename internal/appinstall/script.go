package appinstall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"loggia/internal/backoff"
	"loggia/internal/shell"
)

const (
	tailSize = 4 << 10
	// Exit codes as in timeout(1) and the shell.
	exitTimeout = 124
	exitSignal  = 128
)

var errTerminated = errors.New("the script was terminated, possibly by a reboot; run the command again to continue")

// ScriptError reports a script that failed or timed out.
type ScriptError struct {
	Reason   string
	ExitCode int
	Output   string // the end of it
	Log      string // path of the full output
}

func (e *ScriptError) Error() string {
	if e.Output == "" {
		return e.Reason + " and printed nothing"
	}
	return fmt.Sprintf("%s; its output in %s ends with:\n%s", e.Reason, e.Log, e.Output)
}

type script struct {
	action, command string
	dir, log        string
	env             []string
}

// credentialVariable matches Loggia's variables that hold a credential or say where one is. Windows ignores their case.
var credentialVariable = regexp.MustCompile(`(?i)^LOGGIA_(CLIENT_|SERVER_|CONTEXT=|[^=]*(TOKEN|SECRET|PASSWORD))`)

func isCredential(variable string) bool { return credentialVariable.MatchString(variable) }

func (s script) run(ctx context.Context, timeout, shutdownWait time.Duration) error {
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return err
	}
	// A file and not a pipe, so that daemons which the script starts can outlive this process.
	log, err := os.OpenFile(s.log, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := shell.Command(limited, s.command)
	cmd.Dir = s.dir
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.Env = append(slices.DeleteFunc(cmd.Environ(), isCredential), s.env...)

	ctrlC := make(chan os.Signal, 1) // must not be mistaken for a shutdown
	signal.Notify(ctrlC, os.Interrupt)
	err = cmd.Run()
	signal.Stop(ctrlC)
	code := exitTimeout // if the timeout expired before the script could start
	if cmd.ProcessState != nil {
		code = cmd.ProcessState.ExitCode()
		if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
			code = exitSignal + int(status.Signal())
		}
	} else if !errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("start the %s script: %w", s.action, err)
	}
	reason := fmt.Sprintf("exited with code %d", code)
	timedOut := limited.Err() != nil
	if code == exitSignal+int(syscall.SIGTERM) {
		_ = backoff.Sleep(ctx, shutdownWait) // a shutdown terminates this process too
	}
	switch {
	case code == 0:
		return nil
	case len(ctrlC) > 0:
		code = exitSignal + int(syscall.SIGINT)
		reason = "was interrupted"
	case ctx.Err() != nil:
		return errTerminated
	case timedOut:
		code, reason = exitTimeout, fmt.Sprintf("timed out after %s", timeout)
	}
	return &ScriptError{Reason: "the " + s.action + " script " + reason, ExitCode: code, Output: s.tail(), Log: s.log}
}

func (s script) copyLog(to io.Writer) error {
	log, err := os.Open(s.log)
	if err != nil {
		return err
	}
	defer log.Close()
	_, err = io.Copy(to, log)
	return err
}

// tail returns the end of the output, as far as it is readable.
func (s script) tail() string {
	log, err := os.Open(s.log)
	if err != nil {
		return ""
	}
	defer log.Close()
	size, _ := log.Seek(0, io.SeekEnd)
	text, _ := io.ReadAll(io.NewSectionReader(log, max(0, size-tailSize), tailSize))
	return strings.TrimSpace(string(text))
}
