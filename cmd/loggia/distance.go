package main

import (
	"strconv"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
)

func (c clusterCommands) distanceCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "distance", Short: "Manage link costs between regions",
		Long: `Set the link cost (distance) between regions in any consistent unit, such as latency, hops or price.
Replication prefers low-cost sources until it measures that others are faster. A pair without a
configured cost ranks last.`}
	cmd.AddCommand(
		&cobra.Command{Use: "set REGION REGION N", Short: "Set the link cost between two regions, in both directions", Args: cobra.ExactArgs(3), Example: "  loggia region distance set west east 40",
			RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				n, err := strconv.ParseUint(args[2], 10, 32)
				if err != nil {
					return clierr.Usagef("%q: the distance must be a positive integer", args[2])
				}
				d, err := cl.PutDistance(cmd.Context(), v1.DistanceRequest{A: args[0], B: args[1], Distance: uint32(n)})
				if err != nil {
					return err
				}
				return c.print(d, distanceTable(d))
			})},
		&cobra.Command{Use: "remove REGION REGION", Short: "Remove the link cost between two regions", Args: cobra.ExactArgs(2), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			return cl.RemoveDistance(cmd.Context(), args[0], args[1])
		})},
		&cobra.Command{Use: "list", Short: "List link costs", Args: cobra.NoArgs, RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			l, err := cl.Distances(cmd.Context())
			if err != nil {
				return err
			}
			return c.print(l.Value, distanceTable(l.Value...))
		})})
	return cmd
}

func distanceTable(list ...v1.Distance) table {
	t := table{head: []string{"REGION", "REGION", "DISTANCE", "SET", "BY"}}
	for _, d := range list {
		t.add(d.A, d.B, strconv.FormatUint(uint64(d.Distance), 10), display.Time(d.Updated), display.Dash(d.By))
	}
	return t
}
