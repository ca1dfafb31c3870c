// Package clustercmd implements loggia members, region, store, doctor and operator.
package clustercmd

import (
	"context"
	"slices"
	"strings"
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
		Args:  cobra.ExactArgs(1),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			warnOfDispute(cmd.Context(), env.UI, cl, "removing a node can leave only the wrong state")
			question := "Permanently remove node " + args[0] + "? Its id cannot be used again."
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

func joinTokenCommand(env *cli.Env) *cobra.Command {
	var r v1.JoinTokenRequest
	cmd := &cobra.Command{
		Use:   "join-token",
		Short: "Create a single-use token for joining a node",
		Args:  cobra.NoArgs,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			tok, err := cl.JoinToken(cmd.Context(), r)
			if err != nil {
				return err
			}
			warnOfDispute(cmd.Context(), env.UI, cl, "a new node copies the leader's state, which may be the wrong one")
			if err = env.UI.PrintSecret(tok, output.Table{Rows: [][]string{{tok.Token}}}); err == nil && output.IsTerminal(env.UI.Err) {
				env.UI.OfferJoin("Paste this as root on the new node. Behind NAT, add --advertise with the address that the others reach.",
					tok.Token, initArguments(cmd.Context(), cl, r), "loggia")
			}
			return err
		}),
	}
	f := cmd.Flags()
	f.StringVar(&r.Region, "region", "", "region of the node (required)")
	f.StringVar(&r.Zone, "zone", "", "zone of the node")
	f.StringVar(&r.Seat, "seat", "standby", "Raft role: voter, standby (non-voter) or witness (voter without a store)")
	f.StringVar(&r.TTL, "ttl", "24h", "lifetime of the token")
	return cmd
}

// initArguments returns the arguments of the loggia init command to run on the new node. They use the nodes' own
// addresses, since a node cannot join through a load balancer that terminates TLS.
func initArguments(ctx context.Context, cl *client.Client, r v1.JoinTokenRequest) string {
	arguments := "init --region " + output.ShellQuote(string(gallery.NormalizeRegion(r.Region)))
	if r.Zone != "" {
		arguments += " --zone " + output.ShellQuote(r.Zone)
	}
	if strings.EqualFold(r.Seat, string(gallery.SeatWitness)) {
		arguments += " --witness"
	}
	me, _ := cl.Me(ctx)
	if len(me.Nodes) == 0 {
		me.Nodes = []v1.NodeAddress{{URL: cl.Address()}}
	}
	for _, node := range me.Nodes[:min(len(me.Nodes), 3)] {
		arguments += " --join " + output.ShellQuote(strings.TrimPrefix(node.URL, "https://"))
	}
	return arguments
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
