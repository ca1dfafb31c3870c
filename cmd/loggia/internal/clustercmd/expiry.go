package clustercmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
	"loggia/internal/printable"
)

func resumeExpiryCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "resume",
		Short: "Release the hold and set cluster time to the leader's clock",
		Args:  cobra.NoArgs,
		Long: `List what is due in all subscriptions, and release the hold. The listed versions are deleted or shrunk within a
minute, so run it with --dry-run first. The command is refused if the leader's clock is more than 5 minutes from
this machine's. If cluster time was ahead, the deadlines of URLs, tokens and leases move back with it.`,
		Example: "  loggia operator expiry resume --dry-run\n  loggia operator expiry resume",
	}
	dryRun := cmd.Flags().Bool("dry-run", false, "only list what would be deleted")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		due, err := cl.DueExpiry(cmd.Context())
		switch {
		case errors.Is(err, gallery.ErrForbidden) && !*dryRun: // the right to resume does not include the right to read
			env.UI.Warnf("cannot list what is due: %v", err)
		case err != nil:
			return err
		case *dryRun:
			env.UI.Notef(output.DryRunNotice)
			if !due.Held {
				env.UI.Notef("note: expiry is not held")
			}
			return printDue(env.UI, due)
		default:
			if err := printDue(env.UI, due); err != nil {
				return err
			}
		}

		if err := cl.ResumeExpiry(cmd.Context(), time.Now()); err != nil {
			return err
		}
		fmt.Fprintln(env.UI.Err, "expiry resumed; cluster time is", printable.Time(time.Now()))
		return nil
	})
	return cmd
}

func printDue(ui *output.Printer, due v1.DueExpiry) error {
	ui.Notef("due: %s, %s, %s and %s", printable.Count(len(due.Versions), "version"), printable.Count(due.Uploads, "unused upload"),
		printable.Count(due.Tokens, "expired token"), printable.Count(due.Events, "activity event"))
	if len(due.Versions) == 0 && ui.PrintsTables() {
		return nil
	}
	t := output.Table{Head: []string{"VERSION", "ACTION", "SUBSCRIPTION", "REASON"}}
	for _, v := range due.Versions {
		t.Add(v.Name, v.Action, v.Subscription, v.Reason)
	}
	return ui.Print(due, t)
}
