package root

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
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
	"acl issuer remove":      {"Remove issuer {}? Its users can no longer log in.", "Removed issuer {}."},
	"acl keys replace":       {"Replace all signing keys? Every user must log in again.", "Replaced the signing keys."},
	"acl principal delete":   {"Permanently delete principal {} with its secrets and role assignments?", "Deleted principal {}."},
	"acl role unassign":      {done: "Removed the role assignment."},
	"app remove":             {},
	"community dismiss":      {"Permanently delete the reports about {}?", "Deleted the reports about {}."},
	"encryption-set delete":  {"Permanently delete encryption set {} and its data key?", "Deleted encryption set {}."},
	"feed rotate":            {question: "Replace the secret of feed {}? The old one stops working at once."},
	"host rotate":            {question: "Replace the credential of host {}? The old one stops working at once."},
	"limit remove":           {done: "Removed the bandwidth limit."},
	"lock delete":            {done: "Deleted lock {}."},
	"logout":                 {},
	"quota remove":           {done: "Removed the override of quota {}."},
	"region distance remove": {done: "Removed the link cost."},
	"retention remove":       {done: "Removed the retention policy of {}."},
	"share remove":           {},
	"store remove":           {question: "Remove store {} from the cluster?"},
	"version purge":          {"Permanently delete the soft-deleted version {}?", "Purged version {}."},

	"host join-token revoke":   {done: "Revoked join token {}."},
	"version delete-boot-hint": {"Permanently delete the boot hints of {}?", "Deleted the boot hints of {}."},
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
// output.AddYesFlag, which calls confirm and report itself because its question depends on the cluster's state.
func addConfirmation(ui *output.Printer, cmd *cobra.Command) {
	d, listed := deletions[input.SubcommandPath(cmd)]
	if !listed && !slices.Contains(deletingVerbs, cmd.Name()) || cmd.Flags().Lookup("yes") != nil {
		return
	}
	if !listed {
		d = defaultDeletion(cmd)
	}

	output.AddYesFlag(cmd)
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
			if err := ui.Confirm(cmd, strings.ReplaceAll(d.question, "{}", subject)); err != nil {
				return err
			}
		}

		err := run(cmd, args)
		if err == nil && d.done != "" {
			ui.Report(strings.ReplaceAll(d.done, "{}", subject))
		}
		return err
	}
}

// describeArguments returns "keep of prod" for both "NAME [GALLERY]" and "GALLERY NAME".
func describeArguments(cmd *cobra.Command, args []string) string {
	switch forms := input.Placeholders(cmd); {
	case len(args) != 2 || len(forms) != 2:
		return strings.Join(args, ", ")
	case forms[0] == "NAME":
		return args[0] + " of " + args[1]
	}
	return args[1] + " of " + args[0]
}
