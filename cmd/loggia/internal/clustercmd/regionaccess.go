package clustercmd

import (
	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
	"loggia/internal/printable"
)

func regionAccessCommands(env *cli.Env) []*cobra.Command {
	access := &cobra.Command{Use: "access", Short: "Request and approve access to restricted regions"}
	access.AddCommand(regionAccessList(env), regionAccessRequest(env),
		regionAccessDecide(env, "approve", "Allow a subscription to use a restricted region (operators)", gallery.RegionAccessApproved),
		regionAccessDecide(env, "deny", "Deny a request or revoke an approval (operators)", gallery.RegionAccessDenied))
	return []*cobra.Command{access,
		regionRestrict(env, "restrict", "Require approval before a subscription stores new data in a region", true),
		regionRestrict(env, "unrestrict", "Open a restricted region to all subscriptions", false)}
}

func regionRestrict(env *cli.Env, verb, short string, restricted bool) *cobra.Command {
	return &cobra.Command{
		Use:     verb + " REGION",
		Short:   short,
		Args:    cobra.ExactArgs(1),
		Example: "  loggia region " + verb + " east",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			return cl.RestrictRegion(cmd.Context(), args[0], restricted)
		}),
	}
}

func regionAccessList(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the restricted regions and your subscription's access to them",
		Args:    cobra.NoArgs,
		Example: "  loggia region access list",
	}
	all := cmd.Flags().Bool("all", false, "list the requests of all subscriptions (operators)")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		load := cl.RegionAccess
		if *all {
			load = cl.RegionRequests
		}
		list, err := load(cmd.Context())
		return output.PrintAll(env.UI, regionAccessTable, list.Value, err)
	})
	return cmd
}

func regionAccessRequest(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "request REGION",
		Short:   "Request a restricted region for your subscription",
		Args:    cobra.ExactArgs(1),
		Example: `  loggia region access request east --reason "Disaster recovery"`,
	}
	reason := cmd.Flags().String("reason", "", "explanation for the operator, at most 1024 bytes")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		access, err := cl.RequestRegionAccess(cmd.Context(), args[0], *reason)
		return output.PrintOne(env.UI, regionAccessTable, access, err)
	})
	return cmd
}

func regionAccessDecide(env *cli.Env, verb, short string, state gallery.RegionAccessState) *cobra.Command {
	cmd := &cobra.Command{
		Use:     verb + " REGION SUBSCRIPTION",
		Short:   short,
		Args:    cobra.ExactArgs(2),
		Example: "  loggia region access " + verb + " east staging",
	}
	reason := cmd.Flags().String("reason", "", "explanation for the subscription, at most 1024 bytes")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		access, err := cl.DecideRegionAccess(cmd.Context(),
			v1.RegionAccess{Region: args[0], Subscription: args[1], State: string(state), Reason: *reason})
		return output.PrintOne(env.UI, regionAccessTable, access, err)
	})
	return cmd
}

func regionAccessTable(list ...v1.RegionAccess) output.Table {
	t := output.Table{Head: []string{"REGION", "SUBSCRIPTION", "NAME", "STATE", "UPDATED", "REASON"}}
	for _, a := range list {
		t.Add(a.Region, a.Subscription, printable.Dash(a.SubscriptionName), a.State, printable.Time(a.Updated), printable.Dash(a.Reason))
	}
	return t
}
