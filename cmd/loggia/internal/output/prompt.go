package output

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/printable"
	"loggia/internal/terminal"
)

func AddYesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation on a terminal")
}

// Prompts reports whether Confirm would prompt. It never prompts if the variable CI is set, because CI systems often
// allocate a terminal at which nobody types.
func (p *Printer) Prompts(cmd *cobra.Command) bool {
	yes, _ := cmd.Flags().GetBool("yes")
	dryRun, _ := cmd.Flags().GetBool("dry-run")
	return !yes && !dryRun && param.Getenv("LOGGIA_NO_PROMPT", "") == "" && param.Getenv("CI", "") == "" &&
		terminal.IsTerminal(cmd.InOrStdin())
}

var errDeclined = errors.New("canceled; nothing was changed")

// Confirm asks a question if standard input is a terminal, and fails unless the answer is yes. Otherwise it succeeds silently.
func (p *Printer) Confirm(cmd *cobra.Command, question string) error {
	if !p.Prompts(cmd) {
		return nil
	}
	screen := p.Err
	if !terminal.IsTerminal(screen) {
		if device, err := openTerminal(); err == nil {
			defer device.Close()
			screen = device
		}
	}
	fmt.Fprintf(screen, "%s [y/N] ", printable.Line(question))
	answer := make(chan string, 1)
	go func() { // a read of a terminal cannot be interrupted; after Ctrl-C, it ends with the process
		line, err := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
		if err != nil {
			line = ""
		}
		answer <- line
	}()
	select {
	case <-cmd.Context().Done():
		fmt.Fprintln(screen)
		return promptInterrupted{cmd.Context().Err()}
	case line := <-answer:
		if line == "" { // Ctrl-D
			fmt.Fprintln(screen)
		}
		if !slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(line))) {
			return errDeclined
		}
		return nil
	}
}

// openTerminal opens the process's terminal for writing, so that a question is seen although standard error is redirected.
func openTerminal() (*os.File, error) {
	if runtime.GOOS == "windows" {
		return os.OpenFile("CONOUT$", os.O_WRONLY, 0)
	}
	return os.OpenFile("/dev/tty", os.O_WRONLY, 0)
}

// promptInterrupted is the error of an interrupted prompt. It has the text of errDeclined and the exit code of its cause.
type promptInterrupted struct{ cause error }

func (promptInterrupted) Error() string { return errDeclined.Error() }

func (e promptInterrupted) Unwrap() error { return e.cause }

// Report prints what a command did, but only on a terminal.
func (p *Printer) Report(sentence string) {
	if terminal.IsTerminal(p.Out, p.Err) {
		fmt.Fprintln(p.Err, printable.Line(sentence))
	}
}
