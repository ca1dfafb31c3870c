package main

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
)

func (c aclCommands) tenantCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "tenant", Short: "Manage tenants (isolated organizations)"}
	heads := []string{"ID", "NAME", "DEFAULT"}
	cmd.AddCommand(
		&cobra.Command{Use: "list", Short: "List the tenants", Args: cobra.NoArgs, RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			l, err := cl.Tenants(cmd.Context())
			if err != nil {
				return err
			}
			t := table{head: heads}
			for _, x := range l.Value {
				t.add(x.ID, x.Name, mark(x.Default))
			}
			return c.print(l.Value, t)
		})},
		&cobra.Command{Use: "create NAME", Short: "Create a tenant", Args: cobra.ExactArgs(1), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			x, err := cl.CreateTenant(cmd.Context(), v1.Tenant{Name: args[0]})
			if err != nil {
				return err
			}
			return c.print(x, table{head: heads, rows: [][]string{{x.ID, x.Name, mark(x.Default)}}})
		})})
	return cmd
}

func (c aclCommands) subscriptionCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "subscription", Short: "Manage subscriptions, which contain a tenant's resource groups"}
	heads := []string{"ID", "TENANT", "NAME", "DEFAULT"}
	s := v1.Subscription{}
	create := &cobra.Command{Use: "create NAME", Short: "Create a subscription", Args: cobra.ExactArgs(1), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		s.Name = args[0]
		x, err := cl.CreateSubscription(cmd.Context(), s)
		if err != nil {
			return err
		}
		return c.print(x, table{head: heads, rows: [][]string{{x.ID, x.Tenant, x.Name, mark(x.Default)}}})
	})}
	create.Flags().StringVar(&s.Tenant, "tenant", "", "its tenant, by name or id (default: the default one)")
	cmd.AddCommand(create, &cobra.Command{Use: "list", Short: "List the subscriptions", Args: cobra.NoArgs, RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		l, err := cl.Subscriptions(cmd.Context())
		if errors.Is(err, gallery.ErrForbidden) {
			l.Value, err = visibleSubscriptions(cmd.Context(), cl)
		}
		if err != nil {
			return err
		}
		t := table{head: heads}
		for _, x := range l.Value {
			t.add(x.ID, x.Tenant, x.Name, mark(x.Default))
		}
		return c.print(l.Value, t)
	})})
	return cmd
}

// visibleSubscriptions lists the caller's subscriptions. It needs no cluster-wide role.
func visibleSubscriptions(ctx context.Context, cl *client.Client) ([]v1.Subscription, error) {
	all, err := client.ARMList[struct{ SubscriptionID, TenantID, DisplayName string }](ctx, cl,
		client.ARMRequest{Path: "/subscriptions", APIVersion: resourcesAPIVersion})
	out := []v1.Subscription{}
	for _, s := range all {
		out = append(out, v1.Subscription{ID: s.SubscriptionID, Tenant: s.TenantID, Name: s.DisplayName})
	}
	return out, err
}

// mark shows what is true.
func mark(b bool) string {
	if b {
		return "yes"
	}
	return ""
}
