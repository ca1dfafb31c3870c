// Package usagecmd implements loggia usage, quota, cost and price.
package usagecmd

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/node/config"
)

func Usage(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "usage",
		Short:   "Show a subscription's resource counts and limits",
		Args:    cobra.NoArgs,
		GroupID: cli.GroupResources,
		Example: "  loggia usage --region west",
	}
	region := cmd.Flags().String("region", "", "show only this region")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		usages, err := cl.Usage(cmd.Context(), *region)
		if err != nil {
			return err
		}
		t := output.Table{Head: []string{"REGION", "QUOTA", "CURRENT", "LIMIT", "DESCRIPTION"}}
		for _, u := range usages.Value {
			t.Add(u.Region, u.Name, quotaValue(u.Name, u.Current), quotaValue(u.Name, u.Limit), u.Description)
		}
		return env.UI.Print(usages.Value, t)
	})
	return cmd
}

func quotaValue(name string, n int64) string {
	if n == gallery.Unlimited {
		return "none"
	}
	if gallery.QuotaName(name).InBytes() {
		return printable.Size(n)
	}
	return strconv.FormatInt(n, 10)
}

func Quota(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "quota", Short: "Change the limits that loggia usage shows", GroupID: cli.GroupCluster}

	set := &cobra.Command{
		Use:   "set QUOTA LIMIT",
		Short: "Override a limit",
		Args:  cobra.ExactArgs(2),
		Example: "  loggia quota set DiskSize 1TiB --all-subscriptions\n" +
			"  loggia quota set Galleries 20 --subscription dev --region west\n" +
			"  loggia quota set StoredBytes 500GiB --subscription dev",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			q, err := selectedQuota(cmd, cl, args[0])
			if err != nil {
				return err
			}
			if q.Limit, err = parseQuotaLimit(q.Name, args[1]); err != nil {
				return clierr.Usage(err)
			}
			if q, err = cl.PutQuota(cmd.Context(), q); err != nil {
				return err
			}
			return env.UI.Print(q, quotaTable(cmd.Context(), env.UI, cl, q))
		}),
	}

	remove := &cobra.Command{
		Use:     "remove QUOTA",
		Short:   "Remove an override",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia quota remove DiskSize --all-subscriptions",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			q, err := selectedQuota(cmd, cl, args[0])
			if err != nil {
				return err
			}
			return cl.RemoveQuota(cmd.Context(), q)
		}),
	}

	for _, sub := range []*cobra.Command{set, remove} {
		sub.Flags().String("region", "", "apply only in this region (default: in each region)")
		sub.Flags().Bool("all-subscriptions", false, "apply to each subscription instead of the selected one")
	}

	cmd.AddCommand(set, remove, &cobra.Command{
		Use:     "list",
		Short:   "List the overrides",
		Args:    cobra.NoArgs,
		Example: "  loggia quota list",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			quotas, err := cl.Quotas(cmd.Context())
			if err != nil {
				return err
			}
			return env.UI.Print(quotas.Value, quotaTable(cmd.Context(), env.UI, cl, quotas.Value...))
		}),
	})
	return cmd
}

func allSubscriptions(cmd *cobra.Command) (bool, error) {
	all, err := cmd.Flags().GetBool("all-subscriptions")
	if all && cmd.Flags().Changed("subscription") {
		return false, clierr.Usagef("use either --subscription %q or --all-subscriptions", cmd.Flag("subscription").Value)
	}
	return all, err
}

func selectedQuota(cmd *cobra.Command, cl *client.Client, name string) (v1.Quota, error) {
	t, err := gallery.FindQuotaType(name)
	if err != nil {
		return v1.Quota{}, err
	}
	q := v1.Quota{Name: string(t.Name), Region: cmd.Flag("region").Value.String()}
	if all, err := allSubscriptions(cmd); all || err != nil {
		return q, err
	}
	sub, err := cl.SubscriptionID(cmd.Context())
	q.Subscription = string(sub)
	return q, err
}

func parseQuotaLimit(name, text string) (int64, error) {
	if gallery.QuotaName(name).InBytes() {
		n, err := config.ParseBytes(text)
		return int64(n), err
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%.64q: the limit must be a whole number", text)
	}
	return n, nil
}

func quotaTable(ctx context.Context, ui *output.Printer, cl *client.Client, quotas ...v1.Quota) output.Table {
	directory := describe.Labels(ctx, ui, cl, lookup.Directory)
	t := output.Table{Head: []string{"QUOTA", "SUBSCRIPTION", "REGION", "LIMIT"}}
	for _, q := range quotas {
		t.Add(q.Name, cmp.Or(directory.Label(q.Subscription), "each"), cmp.Or(q.Region, "each"), quotaValue(q.Name, q.Limit))
	}
	return t
}
