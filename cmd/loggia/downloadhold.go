package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"loggia/api/client"
)

func (c operatorCommands) downloadsCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "downloads", Short: "Resume downloads after a recovery or restore"}
	cmd.AddCommand(&cobra.Command{Use: "resume", Short: "Release the hold that --hold-downloads set", Args: cobra.NoArgs,
		Long:    `Let hosts download versions again. First repeat the revocations that the recovered state lacks.`,
		Example: "  loggia operator downloads resume",
		RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			if err := cl.ResumeDownloads(cmd.Context()); err != nil {
				return err
			}
			fmt.Fprintln(c.err, "downloads resumed")
			return nil
		})})
	return cmd
}

func addHoldDownloadsFlag(cmd *cobra.Command) *bool {
	return cmd.Flags().Bool("hold-downloads", false,
		`serve no version to hosts until "loggia operator downloads resume", so that you can repeat lost revocations first`)
}

// printNextSteps ends a recovery or restore.
func (c operatorCommands) printNextSteps(tokenFile string, downloadsHeld bool) {
	fmt.Fprintf(c.err, afterRecovery, tokenFile)
	if downloadsHeld {
		fmt.Fprintln(c.err, "Downloads are on hold. Repeat any lost revocations, then run: loggia operator downloads resume")
	} else {
		fmt.Fprintln(c.err, "Versions that were revoked after the last write are served again, because --hold-downloads was not given")
	}
}
