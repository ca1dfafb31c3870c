// Package cli defines the environment that is passed to every command.
package cli

import (
	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/complete"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/param"
)

// Env is what a command depends on. Commands receive it as an argument, and their helpers take only the part that
// they use. Its settings are complete once the flags are parsed.
type Env struct {
	UI      *output.Printer
	Conn    *connection.Settings
	Version string // of this binary
}

// Action is the body of a command that talks to a cluster.
type Action func(cmd *cobra.Command, cl *client.Client, args []string) error

// Call returns a RunE that connects to the cluster and calls run. It adds a suggestion to a "not found" error.
func (env *Env) Call(run Action) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		cl, err := env.Conn.Client()
		if err != nil {
			return err
		}
		defer cl.Close()
		if err := run(cmd, cl, args); err != nil {
			return complete.WithSuggestion(cmd, cl, args, err)
		}
		env.UI.WarnIfStale(cl.StateAge())
		env.Conn.RefreshContext(cmd.Context(), cl)
		return nil
	}
}

// CallWithName is Call for a command whose argument is GALLERY/IMAGE[/VERSION]. run gets the parts of that name.
func (env *Env) CallWithName(parts int, run Action) func(*cobra.Command, []string) error {
	return env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		n, err := param.SplitName(args[0], parts)
		if err != nil {
			return err
		}
		return run(cmd, cl, n)
	})
}

// The groups of `loggia help`. A top-level command sets one as its GroupID, or is listed in package root.
const (
	GroupRelease     = "release"
	GroupImages      = "images"
	GroupResources   = "resources"
	GroupReplication = "replication"
	GroupAccess      = "access"
	GroupCluster     = "cluster"
)
