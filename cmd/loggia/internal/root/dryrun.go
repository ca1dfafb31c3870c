package root

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
)

// singleWrites lists the commands that make one write, and touch nothing on this machine before it. So the cluster's dry
// run of that write describes the whole command.
var singleWrites = []string{
	"gallery create", "image create", "image update", "app create", "app update", "retention remove",
	"pause", "resume", "version restore", "version purge", "signature delete", "community report", "url",
	"channel set", "channel rollback", "channel delete",
	"rollout pause", "rollout resume", "rollout promote", "rollout abort",
	"mirror sync", "mirror delete", "feed create", "feed rotate", "feed delete",
	"lock create", "lock delete", "limit set", "limit remove",
	"share add", "share remove", "share reset", "share community",
	"host update", "host delete", "host pin", "host unpin", "host retry", "host join-token", "host join-token revoke",
	"token create", "token delete", "acl role assign", "acl role unassign", "acl group add", "acl group remove",
	"acl principal create", "acl principal delete", "acl principal disable", "acl principal enable",
	"acl principal secret add", "acl principal secret remove", "acl principal federation add", "acl principal federation remove",
}

// addDryRun gives --dry-run to a command of singleWrites.
func addDryRun(ui *output.Printer, cmd *cobra.Command) {
	if !slices.Contains(singleWrites, input.SubcommandPath(cmd)) {
		return
	}
	dryRun := cmd.Flags().Bool("dry-run", false, output.DryRunHelp)
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !*dryRun {
			return run(cmd, args)
		}
		defer cmd.SetContext(cmd.Context())
		result, err := client.DryRun(cmd.Context(), func(ctx context.Context) error {
			cmd.SetContext(ctx)
			return run(cmd, args)
		})
		if err != nil {
			return err
		}
		if withSecret, _ := cmd.Flags().GetBool("secret"); withSecret && strings.EqualFold(cmd.Flag("kind").Value.String(), "service") {
			result.Warnings = append(result.Warnings, "the command then adds a client secret, which this dry run does not cover")
		}
		ui.PrintDryRun(result)
		if len(result.Effects) == 0 { // the command has found nothing to write, and has printed its usual result
			return nil
		}
		return ui.Print(result, output.Table{})
	}
}
