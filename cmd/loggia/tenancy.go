package main

import (
	"context"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/lookup"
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
			found, err := lookup.Tenant(cmd.Context(), cl, x.Name)
			c.warnIfNameTaken("tenant", x.Name, x.ID, found, err)
			return c.print(x, table{head: heads, rows: [][]string{{x.ID, x.Name, mark(x.Default)}}})
		})})
	return cmd
}

func (c aclCommands) subscriptionCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "subscription", Short: "Manage subscriptions, which contain a tenant's resource groups"}
	s := v1.Subscription{}
	create := &cobra.Command{Use: "create NAME", Short: "Create a subscription", Args: cobra.ExactArgs(1), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		s.Name = args[0]
		x, err := cl.CreateSubscription(cmd.Context(), s)
		if err != nil {
			return err
		}
		c.warnIfSubscriptionNameTaken(cmd.Context(), cl, x)
		return c.print(x, c.subscriptionTable(cmd.Context(), cl, x))
	})}
	create.Flags().StringVar(&s.Tenant, "tenant", "", "its tenant, by name or id (default: the default one)")
	cmd.AddCommand(create, &cobra.Command{Use: "list", Short: "List the subscriptions", Args: cobra.NoArgs, RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		all, err := lookup.Subscriptions(cmd.Context(), cl)
		if err != nil {
			return err
		}
		return c.print(all, c.subscriptionTable(cmd.Context(), cl, all...))
	})})
	return cmd
}

func (c aclCommands) subscriptionTable(ctx context.Context, cl *client.Client, list ...v1.Subscription) table {
	directory := c.labels(ctx, cl, lookup.Directory)
	t := table{head: []string{"ID", "TENANT", "NAME", "DEFAULT"}}
	for _, s := range list {
		t.add(s.ID, directory.Label(s.Tenant), s.Name, mark(s.Default))
	}
	return t
}

// mark returns "yes" for true and an empty cell for false.
func mark(b bool) string {
	if b {
		return "yes"
	}
	return ""
}
