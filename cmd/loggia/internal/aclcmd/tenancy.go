package aclcmd

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/lookup"
)

func tenantCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "tenant", Short: "Manage tenants (isolated organizations)"}
	heads := []string{"ID", "NAME", "DEFAULT"}
	cmd.AddCommand(
		&cobra.Command{
			Use:   "list",
			Short: "List the tenants",
			Args:  cobra.NoArgs,
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				l, err := cl.Tenants(cmd.Context())
				if err != nil {
					return err
				}

				t := output.Table{Head: heads}
				for _, x := range l.Value {
					t.Add(x.ID, x.Name, yesOrEmpty(x.Default))
				}
				return env.UI.Print(l.Value, t)
			}),
		},
		&cobra.Command{
			Use:   "create NAME",
			Short: "Create a tenant",
			Args:  cobra.ExactArgs(1),
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				x, err := cl.CreateTenant(cmd.Context(), v1.Tenant{Name: args[0]})
				if err != nil {
					return err
				}

				found, err := lookup.Tenant(cmd.Context(), cl, x.Name)
				warnIfNameTaken(env.UI, "tenant", x.Name, x.ID, found, err)
				return env.UI.Print(x, output.Table{Head: heads, Rows: [][]string{{x.ID, x.Name, yesOrEmpty(x.Default)}}})
			}),
		})
	return cmd
}

func subscriptionCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "subscription", Short: "Manage subscriptions, which contain a tenant's resource groups"}

	s := v1.Subscription{}
	create := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a subscription",
		Args:  cobra.ExactArgs(1),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			s.Name = args[0]
			x, err := cl.CreateSubscription(cmd.Context(), s)
			if err != nil {
				return err
			}
			warnIfSubscriptionNameTaken(cmd.Context(), env.UI, cl, x)
			return env.UI.Print(x, subscriptionTable(cmd.Context(), env.UI, cl, x))
		}),
	}
	create.Flags().StringVar(&s.Tenant, "tenant", "", "its tenant, by name or id (default: the default one)")

	cmd.AddCommand(create, &cobra.Command{
		Use:   "list",
		Short: "List the subscriptions",
		Args:  cobra.NoArgs,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			all, err := lookup.Subscriptions(cmd.Context(), cl)
			if err != nil {
				return err
			}
			return env.UI.Print(all, subscriptionTable(cmd.Context(), env.UI, cl, all...))
		}),
	})
	return cmd
}

func subscriptionTable(ctx context.Context, ui *output.Printer, cl *client.Client, list ...v1.Subscription) output.Table {
	directory := describe.Labels(ctx, ui, cl, lookup.Directory)
	t := output.Table{Head: []string{"ID", "TENANT", "NAME", "DEFAULT"}}
	for _, s := range list {
		t.Add(s.ID, directory.Label(s.Tenant), s.Name, yesOrEmpty(s.Default))
	}
	return t
}

// yesOrEmpty returns "yes" for true and an empty cell for false.
func yesOrEmpty(b bool) string {
	if b {
		return "yes"
	}
	return ""
}

// warnIfSubscriptionNameTaken is warnIfNameTaken for a subscription. Names are resolved within a tenant.
func warnIfSubscriptionNameTaken(ctx context.Context, ui *output.Printer, cl *client.Client, created v1.Subscription) {
	all, err := lookup.Subscriptions(ctx, cl)
	if i := slices.IndexFunc(all, func(s v1.Subscription) bool {
		return s.ID != created.ID && s.Tenant == created.Tenant && strings.EqualFold(s.Name, created.Name)
	}); i >= 0 {
		warnIfNameTaken(ui, "subscription", created.Name, created.ID, all[i].ID, err)
	}
}
