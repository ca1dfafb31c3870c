package main

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"loggia/internal/printable"
)

// deletion is the wording of a deleting command. In its texts, {} stands for the arguments.
type deletion struct {
	question string // "" if the user can undo it
	done     string // "" if the command prints its own result
}

// deletingVerbs are the names of the commands that ask for confirmation, unless deletions overrides that.
var deletingVerbs = []string{"delete", "remove", "purge"}

// deletions lists the commands for which defaultDeletion is wrong, and those that delete under another verb.
var deletions = map[string]deletion{
	"acl group remove":       {done: "Removed member {}."},
	"acl keys replace":       {"Replace all signing keys? Every user must log in again.", "Replaced the signing keys."},
	"acl principal delete":   {"Permanently delete principal {} with its secrets and role assignments?", "Deleted principal {}."},
	"acl role unassign":      {done: "Removed the role assignment."},
	"app remove":             {},
	"community dismiss":      {"Permanently delete the reports about {}?", "Deleted the reports about {}."},
	"encryption-set delete":  {"Permanently delete encryption set {} and its data key?", "Deleted encryption set {}."},
	"feed rotate":            {question: "Replace the secret of feed {}? The old one stops working at once."},
	"limit remove":           {done: "Removed the bandwidth limit."},
	"lock delete":            {done: "Deleted lock {}."},
	"logout":                 {},
	"members remove":         {"Permanently remove node {}? Its id cannot be used again.", "Removed node {}."},
	"quota remove":           {done: "Removed the override of quota {}."},
	"region distance remove": {done: "Removed the link cost."},
	"retention remove":       {done: "Removed the retention policy of {}."},
	"share remove":           {},
	"store remove":           {question: "Remove store {} from the cluster?"},
	"version purge":          {"Permanently delete the soft-deleted version {}?", "Purged version {}."},
}

// nouns names what a parent command manages, where its name does not.
var nouns = map[string]string{"export": "activity export", "federation": "federated credential"}

func defaultDeletion(cmd *cobra.Command) deletion {
	noun := cmd.Parent().Name()
	if better, ok := nouns[noun]; ok {
		noun = better
	}
	return deletion{"Permanently delete " + noun + " {}?", "Deleted " + noun + " {}."}
}

// addConfirmation makes a deleting command ask first and say what it did. It skips a command that has called
// addYesFlag, which calls confirm and report itself because its question depends on the cluster's state.
func (c *cli) addConfirmation(cmd *cobra.Command) {
	d, listed := deletions[subcommandPath(cmd)]
	if !listed && !slices.Contains(deletingVerbs, cmd.Name()) || cmd.Flags().Lookup("yes") != nil {
		return
	}
	if !listed {
		d = defaultDeletion(cmd)
	}
	addYesFlag(cmd)
	if d.question == "" {
		cmd.Flag("yes").Hidden = true // accepted, so that scripts can pass it to every deletion
	}
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if dryRun, _ := cmd.Flags().GetBool("dry-run"); dryRun {
			return run(cmd, args)
		}
		subject := describeArguments(cmd, args)
		if d.question != "" {
			if err := c.confirm(cmd, strings.ReplaceAll(d.question, "{}", subject)); err != nil {
				return err
			}
		}
		err := run(cmd, args)
		if err == nil && d.done != "" {
			c.report(strings.ReplaceAll(d.done, "{}", subject))
		}
		return err
	}
}

// describeArguments returns "keep of prod" for both "NAME [GALLERY]" and "GALLERY NAME".
func describeArguments(cmd *cobra.Command, args []string) string {
	switch forms := placeholders(cmd); {
	case len(args) != 2 || len(forms) != 2:
		return strings.Join(args, ", ")
	case forms[0] == "NAME":
		return args[0] + " of " + args[1]
	}
	return args[1] + " of " + args[0]
}

func addYesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolP("yes", "y", false, "do not ask for confirmation on a terminal")
}

// isTerminal reports whether all streams are terminals.
func isTerminal(streams ...any) bool {
	return !slices.ContainsFunc(streams, func(stream any) bool {
		f, ok := stream.(*os.File)
		return !ok || !term.IsTerminal(int(f.Fd()))
	})
}

// asks reports whether confirm would prompt. CI systems often allocate a terminal at which nobody types.
func (c *cli) asks(cmd *cobra.Command) bool {
	yes, _ := cmd.Flags().GetBool("yes")
	return !yes && env("LOGGIA_NO_PROMPT", "") == "" && env("CI", "") == "" && isTerminal(cmd.InOrStdin(), c.out, c.err)
}

var errDeclined = errors.New("canceled; nothing was changed")

// confirm asks a question on a terminal and fails unless the answer is yes. Elsewhere it succeeds silently.
func (c *cli) confirm(cmd *cobra.Command, question string) error {
	if !c.asks(cmd) {
		return nil
	}
	fmt.Fprintf(c.err, "%s [y/N] ", printable.Line(question))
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
		fmt.Fprintln(c.err)
		return promptInterrupted{cmd.Context().Err()}
	case line := <-answer:
		if line == "" { // Ctrl-D
			fmt.Fprintln(c.err)
		}
		if !slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(line))) {
			return errDeclined
		}
		return nil
	}
}

// promptInterrupted reads like errDeclined and has the exit code of its cause.
type promptInterrupted struct{ cause error }

func (promptInterrupted) Error() string   { return errDeclined.Error() }
func (e promptInterrupted) Unwrap() error { return e.cause }

// report prints what a command did, but only on a terminal.
func (c *cli) report(sentence string) {
	if isTerminal(c.out, c.err) {
		fmt.Fprintln(c.err, printable.Line(sentence))
	}
}
