package clustercmd

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/internal/printable"
)

// maxLinkRows keeps the table on one screen. 100 regions have hundreds of links in use.
const maxLinkRows = 30

func linksCommand(env *cli.Env) *cobra.Command {
	var all bool
	cmd := &cobra.Command{
		Use:   "links [REGION]",
		Short: "Show the network links between regions, and the backlog on each",
		Long: `Show whether the nodes of each region reach those of a peer region, and what the region has yet to fetch from
that peer. Failed links come first, then those with a backlog. Idle links between non-voters are not tested or listed.

The command also works on a node that has no leader.`,
		Example: "  loggia region links\n  loggia region links south --all",
		Args:    cobra.MaximumNArgs(1),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			var region string
			if len(args) > 0 {
				region = args[0]
			}
			links, err := cl.RegionLinks(cmd.Context(), region)
			if err != nil {
				return err
			}
			shown := links.Value
			if !all && env.UI.PrintsTables() && len(shown) > maxLinkRows {
				shown = shown[:maxLinkRows]
				defer env.UI.Notef("%s", omittedLinks(links.Value[maxLinkRows:]))
			}
			return env.UI.Print(links.Value, linkTable(shown, time.Now()))
		}),
	}
	cmd.Flags().BoolVar(&all, "all", false, fmt.Sprintf("show more than %d links in the table", maxLinkRows))
	return cmd
}

func linkTable(links []v1.RegionLink, now time.Time) output.Table {
	t := output.Table{Head: []string{"REGION", "PEER", "STATE", "SINCE", "RTT", "BACKLOG", "ERROR"}}
	for _, l := range links {
		var since, rtt, backlog, failure string
		if !l.Since.IsZero() {
			since = printable.Ago(l.Since, now)
		}
		if l.RTT > 0 {
			rtt = fmt.Sprintf("%.1f ms", 1000*l.RTT)
		}
		if l.BacklogReplicas > 0 {
			backlog = printable.Size(l.BacklogBytes) + " in " + printable.Count(l.BacklogReplicas, "replica")
		}
		if len(l.Failures) > 0 {
			failure = l.Failures[0].To + ": " + l.Failures[0].Error
		}
		if len(l.Failures) > 1 {
			failure += fmt.Sprintf(" (and %d more)", len(l.Failures)-1)
		}
		t.Add(l.Region, l.Peer, l.State, printable.Dash(since), printable.Dash(rtt), printable.Dash(backlog), printable.Dash(failure))
	}
	return t
}

func omittedLinks(rest []v1.RegionLink) string {
	failed, waiting := 0, 0
	for _, l := range rest {
		failed += min(len(l.Failures), 1)
		waiting += min(l.BacklogReplicas, 1)
	}
	return fmt.Sprintf("Not shown: %s, %d with failures and %d with a backlog. Name a region, or add --all.",
		printable.Count(len(rest), "link"), failed, waiting)
}
