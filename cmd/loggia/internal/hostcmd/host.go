// Package hostcmd implements loggia host, which manages the machines that run the agent.
package hostcmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/complete"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/conditional"
	"loggia/gallery"
	"loggia/internal/clierr"
)

const scopeHelp = "what the host may read: GALLERY or GALLERY/IMAGE"

func Host(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "host", GroupID: cli.GroupResources, Short: "Manage the hosts that run loggia agent, and see what they hold"}
	cmd.AddCommand(add(env), joinToken(env), list(env), show(env), history(env), update(env), pin(env), unpin(env), retry(env),
		rotate(env), remove(env))
	return cmd
}

func add(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:               "add NAME --scope GALLERY",
		Short:             "Add a host, and print the start of its agent's configuration",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.NoFileCompletions,
		Long: `Add a host, and print the addresses, the CA and the host's own credential as YAML. Append the images to follow, and
pass the file to loggia agent. The credential is shown once; it reads the scope and reports for this host.`,
		Example: "  loggia host add berlin-1 --scope golden --region east --label site=berlin > host.yaml",
	}

	scope := cmd.Flags().StringSlice("scope", nil, scopeHelp+input.RequiredSuffix)
	cmd.Flags().StringArray("label", nil, "KEY=VALUE, by which host list and wait select hosts")
	addPlacementFlags(cmd)

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		labels, err := input.Labels(cmd, "label")
		if err != nil {
			return err
		}

		return printConfig(cmd, env, cl, func(p placement) (v1.Host, error) {
			host, err := cl.AddHost(cmd.Context(),
				v1.HostRequest{Name: args[0], Scope: *scope, Labels: labels, Addresses: p.own, Region: p.hostRegion()})
			if errors.Is(err, gallery.ErrConflict) {
				if _, missing := cl.Host(cmd.Context(), args[0]); missing == nil {
					err = fmt.Errorf("%w; for a new configuration, run loggia host rotate %s", err, args[0])
				}
			}
			return host, err
		})
	})
	return cmd
}

func rotate(env *cli.Env) *cobra.Command {
	cmd := named(env, "rotate", "Replace a host's credential, and print the start of its configuration", "")
	addAddressFlag(cmd, " (default: those that the host has)")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		return printConfig(cmd, env, cl, func(p placement) (v1.Host, error) {
			change := v1.HostPatch{Rotate: true}
			if p.own != nil {
				change.Addresses = &p.own
			}
			return cl.PatchHost(cmd.Context(), args[0], change, client.Precondition{})
		})
	})
	return cmd
}

func update(env *cli.Env) *cobra.Command {
	cmd := named(env, "update", "Change a host's scope, labels or addresses", " --label ring=canary")
	f := cmd.Flags()
	scope := f.StringSlice("scope", nil, "replace "+scopeHelp)
	f.StringArray("label", nil, "KEY=VALUE; sets this label and keeps the others")
	dropped := f.StringSlice("remove-label", nil, "KEY; removes this label")
	addAddressFlag(cmd, `; "" selects the nodes' again`)

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		added, err := input.Labels(cmd, "label")
		if err != nil {
			return err
		}
		if !f.Changed("scope") && !f.Changed("agent-address") && len(added)+len(*dropped) == 0 {
			return clierr.Usagef("nothing to change; pass --scope, --label, --remove-label or --agent-address")
		}

		for _, key := range *dropped {
			if strings.Contains(key, "=") {
				return clierr.Usagef("--remove-label: %q: must be a key without a value", key)
			}
		}

		var change v1.HostPatch
		if f.Changed("scope") {
			change.Scope = scope
		}
		if f.Changed("agent-address") {
			addresses, err := agentAddresses(cmd)
			if err != nil {
				return err
			}
			change.Addresses = new(append([]string{}, addresses...)) // null would change nothing
		}

		var host v1.Host
		err = conditional.Retry(func() error {
			current, err := cl.Host(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			labels := map[string]string{}
			maps.Copy(labels, current.Labels)
			for _, key := range *dropped {
				delete(labels, key)
			}
			maps.Copy(labels, added)
			change.Labels = &labels
			host, err = cl.PatchHost(cmd.Context(), args[0], change, client.Precondition{IfMatch: current.ETag})
			return err
		})
		if err != nil {
			return err
		}
		return env.UI.Print(host, details(host))
	})
	return cmd
}

func remove(env *cli.Env) *cobra.Command {
	cmd := named(env, "delete", "Delete a host and its credential; the machine keeps its images", "")
	output.AddYesFlag(cmd)
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		if host, _ := cl.Host(cmd.Context(), args[0]); len(host.Pins) > 0 { // deleting needs no right to read
			env.UI.Warnf("deleting %s drops its pins: %s; if it joins again, it follows its channels until you run loggia host pin",
				host.Name, strings.Join(describe.TagLines(host.Pins), ", "))
		}
		if err := env.UI.Confirm(cmd, "Permanently delete host "+args[0]+"?"); err != nil {
			return err
		}
		err := cl.DeleteHost(cmd.Context(), args[0], client.Precondition{})
		if err == nil {
			env.UI.Report("Deleted host " + args[0] + ".")
		}
		return err
	})
	return cmd
}

// named returns a command whose argument is an existing host.
func named(env *cli.Env, verb, short, exampleTail string) *cobra.Command {
	names := func(ctx context.Context, cl *client.Client, typed string) (names []string) {
		hosts, _ := cl.Hosts(ctx, v1.HostQuery{Search: typed}) // completion has no way to show an error
		for _, h := range hosts.Value {
			names = append(names, h.Name)
		}
		return names
	}
	return &cobra.Command{
		Use:               verb + " NAME",
		Short:             short,
		Args:              cobra.ExactArgs(1),
		Example:           "  loggia host " + verb + " berlin-1" + exampleTail,
		ValidArgsFunction: complete.First(env.Conn, names),
	}
}
