package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/display"
)

func (c operatorCommands) expiryCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "expiry", Short: "Hold or resume retention and other deletions by age",
		Long: `A hold stops retention policies and the expiry of soft-deleted versions, uploads, activity events and usage
records. A recovery, a restore and an unconfirmed clock jump set it. "loggia status" shows it.`}
	cmd.AddCommand(
		&cobra.Command{Use: "hold REASON", Short: "Hold expiry until it is resumed", Args: cobra.ExactArgs(1),
			Example: `  loggia operator expiry hold "audit in progress"`,
			RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				return cl.HoldExpiry(cmd.Context(), args[0])
			})},
		&cobra.Command{Use: "resume", Short: "Release the hold and set cluster time to the leader's clock", Args: cobra.NoArgs,
			Long: `Everything that is due is deleted within a minute. The command is refused if the leader's clock is more than
5 minutes from this machine's. If cluster time was ahead, the deadlines of URLs, tokens and leases move back with it.`,
			Example: "  loggia operator expiry resume",
			RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				if err := cl.ResumeExpiry(cmd.Context(), time.Now()); err != nil {
					return err
				}
				fmt.Fprintln(c.err, "expiry resumed; cluster time is", display.Time(time.Now()))
				return nil
			})})
	return cmd
}
