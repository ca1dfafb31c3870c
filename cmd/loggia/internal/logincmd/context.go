package logincmd

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/complete"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/contexts"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func Context(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "context",
		Short:   "Save and switch between clusters",
		GroupID: cli.GroupAccess,
		Long: `A context saves a cluster's addresses, CA certificate and token under a name.

Commands use the current context unless --address or LOGGIA_ADDRESS is set. --context selects one for a single
command, and overrides LOGGIA_ADDRESS, LOGGIA_CACERT, LOGGIA_TOKEN, LOGGIA_TOKEN_FILE and LOGGIA_CLIENT_ID.
If LOGGIA_ADDRESS names other nodes, it also overrides LOGGIA_SUBSCRIPTION and LOGGIA_RESOURCE_GROUP.`,
	}
	use := &cobra.Command{
		Use:               "use NAME",
		Short:             "Make a context the current one",
		Example:           "  loggia context use prod",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: complete.Contexts,
	}
	use.RunE = func(_ *cobra.Command, args []string) error {
		return listAfter(env.UI, contexts.Use(args[0]))
	}
	remove := &cobra.Command{
		Use:               "remove NAME",
		Short:             "Delete a context; its token stays valid",
		Example:           "  loggia context remove staging",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: complete.Contexts,
	}
	remove.RunE = func(_ *cobra.Command, args []string) error {
		return listAfter(env.UI, contexts.Remove(args[0]))
	}
	list := &cobra.Command{
		Use:     "list",
		Short:   "List the contexts, without their tokens",
		Example: "  loggia context list",
		Args:    cobra.NoArgs,
		RunE:    func(*cobra.Command, []string) error { return listContexts(env.UI) },
	}
	cmd.AddCommand(contextAddCommand(env), use, list, remove)
	return cmd
}

func contextAddCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "add NAME",
		Short: "Save connection settings as a context",
		Args:  cobra.ExactArgs(1),
		Long: `Save --address, --cacert, --token or --token-file, --subscription and --resource-group, or their variables.
Files are saved by path and read at each use. Omit the token to use "loggia login". The first context becomes current.

If an address is that of a node, and not of a load balancer, the context also learns the other nodes, and uses them
when that node is down. Those of other regions come last, and resolve latest and channels in the context's region.

If --address and LOGGIA_ADDRESS name different nodes, the variables may describe another cluster. The subscription and
resource group are then taken only from flags, and so is the token unless the context uses LOGGIA_CACERT.`,
		Example: "  loggia context add prod --address west1.example.org:7443 --cacert ca.crt --token-file admin.token",
	}
	force := cmd.Flags().Bool("force", false, "replace a context of the same name")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		name := args[0]
		if err := contexts.CheckName(name); err != nil {
			return err
		}
		saved, err := env.Conn.ContextFromFlags()
		if err != nil {
			return clierr.Usage(err)
		}
		saved.Discovery = env.Conn.DiscoverFallbacks(cmd.Context())
		return listAfter(env.UI, contexts.Add(name, saved, *force))
	}
	return cmd
}

// listAfter lists the contexts after a successful change.
func listAfter(ui *output.Printer, err error) error {
	if err != nil {
		return err
	}
	return listContexts(ui)
}

func listContexts(ui *output.Printer) error {
	file, err := contexts.Read()
	if err != nil {
		return err
	}

	type entry struct {
		Name    string `json:"name"`
		Current bool   `json:"current"`
		contexts.Context
	}
	entries := []entry{}
	t := output.Table{Head: []string{"NAME", "CURRENT", "ADDRESS", "TOKEN", "SUBSCRIPTION", "RESOURCE GROUP"}}
	for _, name := range slices.Sorted(maps.Keys(file.Contexts)) {
		saved := file.Contexts[name]
		if saved.Token != "" {
			saved.Token = "(saved)"
		}
		entries = append(entries, entry{name, name == file.Current, saved})
		addresses := strings.Join(saved.Addresses, ",")
		if n := len(saved.URLs()); n > 0 {
			addresses += fmt.Sprintf(" +%d", n)
		}
		t.Add(name, output.YesNo(name == file.Current), addresses,
			cmp.Or(saved.Token, saved.TokenFile, "(login)"), printable.Dash(saved.Subscription), printable.Dash(saved.ResourceGroup))
	}

	for _, variable := range []string{"LOGGIA_CONTEXT", "LOGGIA_ADDRESS", "LOGGIA_CACERT", "LOGGIA_TOKEN", "LOGGIA_TOKEN_FILE"} {
		if file.Current != "" && param.Getenv(variable, "") != "" {
			fmt.Fprintf(ui.Err, "note: %s is set and overrides the current context\n", variable)
		}
	}
	return ui.Print(entries, t)
}
