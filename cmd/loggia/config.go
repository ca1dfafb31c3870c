package main

import (
	"github.com/spf13/cobra"

	"loggia/cmd/loggia/workflow/clierr"
	"loggia/node"
)

func (c serverCommands) configCommand() *cobra.Command {
	const example = "  loggia config validate /etc/loggia/loggia.yaml"
	validate := &cobra.Command{Use: "validate [FILE]", Short: "Check a node's configuration without starting it",
		Long: `Check the settings that "loggia server" would use, and the certificate, credential and token files that
they name. Run it as the server's user, with the server's variables and flags. It writes nothing and connects to
nothing. The exit code is 0 for a valid configuration and 2 otherwise.`,
		Example: example, Args: cobra.MaximumNArgs(1)}
	load := serverOptions(validate)
	validate.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			if cmd.Flags().Changed("config") {
				return clierr.Usagef("give either FILE or --config, not both")
			}
			if err := cmd.Flags().Set("config", args[0]); err != nil {
				return err
			}
		}
		o, err := load()
		if err == nil {
			err = node.CheckConfig(o)
		}
		if err != nil {
			return clierr.Usage(err)
		}
		return c.print(map[string]bool{"valid": true}, table{rows: [][]string{{"The configuration is valid."}}})
	}
	cmd := &cobra.Command{Use: "config", Short: "Work with a node's configuration", Example: example}
	cmd.AddCommand(validate)
	return cmd
}
