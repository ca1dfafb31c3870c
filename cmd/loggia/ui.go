package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"loggia/api/client"
)

func (c loginCommands) uiCommand() *cobra.Command {
	return &cobra.Command{Use: "ui", GroupID: groupAccess, Args: cobra.NoArgs,
		Short: "Print a one-time login link for the web console",
		Long: `Print a link that logs a browser in to the web console with your own rights.
It works once, within 10 minutes. Whoever opens it first acts as you.`,
		Example: "  loggia ui",
		RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			link, err := cl.ConsoleLink(cmd.Context())
			if err != nil {
				return err
			}
			if c.format != "table" {
				return c.print(link, table{})
			}
			_, err = fmt.Fprintln(c.out, link.URL)
			return err
		})}
}
