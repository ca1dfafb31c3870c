// Package clustercmd implements loggia members, region, store, doctor and operator.
package clustercmd

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
	"loggia/internal/printable"
)

func Members(env *cli.Env) *cobra.Command {
	list := &cobra.Command{
		Use:   "list",
		Short: "List the cluster's nodes",
		Args:  cobra.NoArgs,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			l, err := cl.Members(cmd.Context())
			if err != nil {
				return err
			}

			t := output.Table{Head: []string{"NODE", "REGION", "ZONE", "ADDRESS", "SEAT", "LEADER", "GOSSIP", "VERSION"},
				Secondary: []string{"ZONE"}}
			for _, m := range l.Value {
				t.Add(m.ID, m.Region, printable.Dash(m.Zone), m.Address, m.Seat, output.YesNo(m.Leader), printable.Dash(m.Alive), m.Version)
			}
			if err = env.UI.Print(l.Value, t); err == nil && env.UI.PrintsTables() {
				noteWaitingVoters(cmd.Context(), env.UI, cl, l.Value)
			}
			return err
		}),
	}

	cmd := &cobra.Command{
		Use:   "members",
		Short: "List and manage the cluster's nodes",
		Args:  cobra.NoArgs,
		RunE:  list.RunE,
		Long: "List and manage the cluster's nodes. NODE is an id, its first 8 characters, an address, a host name, " +
			"or a region with one node.",
	}
	cmd.AddCommand(list, removeMemberCommand(env), joinTokenCommand(env))
	return cmd
}

// noteWaitingVoters prints a note for each node that is meant to be a voter, but is not one in the Raft configuration
// yet. It prints nothing if the caller may not read that configuration.
func noteWaitingVoters(ctx context.Context, ui *output.Printer, cl *client.Client, members []v1.Member) {
	ctx, cancel := context.WithTimeout(ctx, disputeTimeout)
	defer cancel()
	peers, err := cl.RaftPeers(ctx)
	for _, m := range members {
		votes := func(p v1.RaftPeer) bool { return p.ID == m.ID && p.Voter }
		if err == nil && gallery.Seat(m.Seat).Votes() && !slices.ContainsFunc(peers.Value, votes) {
			ui.Notef("note: node %s does not vote yet; a node votes once it has caught up and the number of votes stays odd",
				printable.Node(m.Address, m.Region))
		}
	}
}

func removeMemberCommand(env *cli.Env) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a node permanently; its id cannot be reused",
		Long: `Remove a node permanently, and end the operator tokens from its data directory. The command exits with 5 while you
or a mirror use such a token.`,
		Args: cobra.ExactArgs(1),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			warnOfDispute(cmd.Context(), env.UI, cl, "removing a node can leave only the wrong state")
			question := "Permanently remove node " + args[0] + "? Its id cannot be used again."
			nameNodeTokens(cmd, env.UI, cl, args[0], "")
			if proceed, err := approve(env.UI, cmd, cl, v1.StrandedQuery{Node: args[0]}, question); !proceed {
				return err
			}
			remove := cl.RemoveMember
			if force {
				remove = cl.ForceRemoveMember
			}
			if err := remove(cmd.Context(), args[0]); err != nil {
				return err
			}
			env.UI.Report("Removed node " + args[0] + ".")
			return nil
		}),
	}
	addStrandingFlags(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "remove it even if no other node can use its encryption key")
	return cmd
}

const disputeTimeout = 10 * time.Second

// warnOfDispute warns if the nodes disagree about the cluster state. A caller who cannot read the status gets no warning.
func warnOfDispute(ctx context.Context, ui *output.Printer, cl *client.Client, risk string) {
	ctx, cancel := context.WithTimeout(ctx, disputeTimeout)
	defer cancel()
	status, _ := cl.Status(ctx)
	advice := ""
	for _, p := range status.Problems {
		if p.Check == "divergence" {
			ui.Warnf("node %s: %s", p.Subject, p.Detail)
			advice = p.Advice
		}
	}
	if advice != "" {
		ui.Warnf("%s: %s", risk, advice)
	}
}
