package main

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/node"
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

// devConsoleLink prints a login link on standard error, because scripts read the variables from standard output.
func (c devCommands) devConsoleLink(ctx context.Context, first *node.Node, token string) {
	cl, err := client.New(client.Options{Addresses: []string{"https://" + first.Addr()}, Token: token, CACert: first.Dir().CAFile()})
	var link v1.ConsoleLink
	if err == nil {
		defer cl.Close()
		link, err = cl.ConsoleLink(ctx)
	}
	if err != nil { // the first token of a reused directory may have been revoked
		fmt.Fprintf(c.err, "web console: https://%s/ui/ (no login link: %v)\n", first.Addr(), err)
		return
	}
	fmt.Fprintf(c.err, "web console (one-time link; loggia ui prints another): %s\n", link.URL)
}
