package statuscmd

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
)

func Limit(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "limit",
		Short: "Manage bandwidth limits between regions",
		Long: `Limit replication bandwidth for a pair of regions (--from a --to b), for outbound traffic (--from a,
--from-node ID) or for inbound traffic (--to b, --to-node ID). Publish and pull are not limited.
Changes apply within a second, also to running transfers.

A rate is a number and a unit: kbit/s, Mbit/s, Gbit/s, kB/s, MB/s, GB/s, KiB/s, MiB/s or GiB/s. It includes
protocol overhead. A rate of 0 is invalid: use "loggia pause" to stop replication, or remove the limit.`,
	}
	cmd.AddCommand(limitSet(env), limitRemove(env),
		&cobra.Command{
			Use:   "list",
			Short: "List bandwidth limits",
			Args:  cobra.NoArgs,
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				l, err := cl.Limits(cmd.Context())
				return output.PrintAll(env.UI, describe.LimitTable, l.Value, err)
			}),
		})
	return cmd
}

// limitFlags adds the flags that select the two ends of a bandwidth limit.
func limitFlags(f *pflag.FlagSet, r *v1.LimitRequest) {
	f.StringVar(&r.From, "from", "", "source region")
	f.StringVar(&r.To, "to", "", "destination region")
	f.StringVar(&r.FromNode, "from-node", "", "source node")
	f.StringVar(&r.ToNode, "to-node", "", "destination node")
}

func limitSet(env *cli.Env) *cobra.Command {
	var r v1.LimitRequest
	cmd := &cobra.Command{
		Use:     "set RATE",
		Short:   "Set or change a bandwidth limit",
		Args:    cobra.ExactArgs(1),
		Example: "  loggia limit set 100Mbit/s --from west --to east",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			r.Rate = args[0]
			l, err := cl.PutLimit(cmd.Context(), r)
			return output.PrintOne(env.UI, describe.LimitTable, l, err)
		}),
	}
	limitFlags(cmd.Flags(), &r)
	return cmd
}

func limitRemove(env *cli.Env) *cobra.Command {
	var r v1.LimitRequest
	cmd := &cobra.Command{
		Use:   "remove",
		Short: "Remove a bandwidth limit",
		Args:  cobra.NoArgs,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			return cl.RemoveLimit(cmd.Context(), r)
		}),
	}
	limitFlags(cmd.Flags(), &r)
	return cmd
}
