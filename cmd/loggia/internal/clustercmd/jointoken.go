package clustercmd

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cluster/membership"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/terminal"
	"loggia/internal/textinput"
)

// longJoinLife is the longest lifetime of a node's join token that gets no warning.
const longJoinLife = 30 * 24 * time.Hour

func joinTokenCommand(env *cli.Env) *cobra.Command {
	var r v1.JoinTokenRequest
	cmd := &cobra.Command{
		Use:   "join-token",
		Short: "Create a single-use token for joining a node",
		Args:  cobra.NoArgs,
		Long: `Print a token with which one node joins. Whoever has it can get the cluster's secrets. It works only as long as you
may create such tokens yourself, and ends at a restore and when its CA is retired.`,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			tok, err := cl.JoinToken(cmd.Context(), r)
			if err != nil {
				return err
			}
			warnOfDispute(cmd.Context(), env.UI, cl, "a new node copies the leader's state, which may be the wrong one")
			if life, _ := textinput.ParseDuration(r.TTL); life > longJoinLife {
				env.UI.Warnf("the token gives full control of the cluster until %s; prefer a --ttl of at most %s, and revoke an unused "+
					"token with: loggia members join-token revoke %s",
					printable.Time(tok.Expires), textinput.FormatDuration(longJoinLife), cmp.Or(tok.ID, "ID"))
			}
			if err = env.UI.PrintSecret(tok, output.Table{Rows: [][]string{{tok.Token}}}); err == nil && terminal.IsTerminal(env.UI.Err) {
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

	cmd.AddCommand(&cobra.Command{
		Use:     "list",
		Short:   "List the unused join tokens of nodes",
		Args:    cobra.NoArgs,
		Example: "  loggia members join-token list",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			tokens, err := cl.JoinTokens(cmd.Context())
			return output.PrintAll(env.UI, joinTokenTable, tokens, err)
		}),
	}, &cobra.Command{
		Use:               "revoke ID",
		Short:             "Revoke a join token of nodes",
		Args:              cobra.ExactArgs(1),
		Example:           "  loggia members join-token revoke 5f0c6a52-8f0e-4b7c-9d3a-2e6b1c7d4a90",
		Long:              "Revoke a join token of nodes. In place of its id, you can give the token itself.",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			id := textinput.Trim(args[0])
			if token, err := membership.Parse(id); err == nil {
				id = token.ID
			}
			if !gallery.ValidID(strings.ToLower(id)) { // not shown or sent, since it may be most of a token
				return clierr.Usagef("ID must be an id from loggia members join-token list, or a whole join token")
			}
			if err := cl.RevokeJoinToken(cmd.Context(), strings.ToLower(id)); err != nil {
				return err
			}
			env.UI.Report("Revoked join token " + id + ".")
			return nil
		}),
	})
	return cmd
}

func joinTokenTable(tokens ...v1.JoinToken) output.Table {
	t := output.Table{Head: []string{"ID", "REGION", "ZONE", "SEAT", "EXPIRES", "CREATED BY", "VALID"}, Secondary: []string{"ZONE"}}
	for _, k := range tokens {
		valid := output.YesNo(k.Obstacle == "")
		if k.Obstacle != "" {
			valid += ": " + k.Obstacle
		}
		t.Add(k.ID, k.Region, printable.Dash(k.Zone), k.Seat, printable.Time(k.Expires), cmp.Or(k.CreatedBy, "(unknown)"), valid)
	}
	return t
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
