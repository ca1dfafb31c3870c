package hostcmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/connection"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/hosttoken"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func joinToken(env *cli.Env) *cobra.Command {
	var r v1.HostJoinTokenRequest
	cmd := &cobra.Command{Use: "join-token --scope GALLERY", Short: "Create a token for loggia agent join", Args: cobra.NoArgs,
		Long: `Print a token with which machines add themselves as hosts. It has the cluster's addresses and CAs, and is shown
once. It works only as long as you may add such hosts yourself.`,
		Example: "  loggia host join-token --scope golden --label ring=shop --uses 200 --ttl 7d > token"}
	f := cmd.Flags()
	f.StringSliceVar(&r.Scope, "scope", nil, scopeHelp+input.RequiredSuffix)
	f.StringSlice("label", nil, "KEY=VALUE, for each host that joins")
	f.IntVar(&r.Uses, "uses", 1, "how many hosts may join")
	f.StringVar(&r.TTL, "ttl", "24h", "lifetime of the token, at most 365d")
	ca := f.String("agent-ca", "", `file with the CA of a load balancer, or "system" for a public one (default: --cacert)`)
	addAddressFlag(cmd, " (default: this command's, and the other nodes)")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) (err error) {
		var token hosttoken.Token
		if r.Labels, err = input.Labels(cmd, "label"); err != nil {
			return err
		}
		if r.Addresses, err = agentAddresses(cmd); err != nil {
			return err
		}
		if token.Addresses = r.Addresses; !f.Changed("agent-address") {
			nodes, _ := env.Conn.Fallbacks(cmd.Context(), cl) // the given addresses are enough
			token.Addresses = defaultAddresses(v1.Host{}, connection.NodeURLs(env.Conn.Addresses), nodes)
		} else if len(r.Addresses) == 0 {
			return clierr.Usagef("--agent-address: must name at least one URL")
		}
		if path := cmp.Or(*ca, env.Conn.CACert); path != "" && *ca != "system" {
			if token.OtherCAs, err = input.ParseFile("--agent-ca", path, certificates); err != nil {
				return err
			} else if n := len(token.OtherCAs); n == 0 || n > hosttoken.MaxCAs {
				return clierr.Usagef("%s must hold certificates in PEM, at most %d KiB; pass the CA of the hosts' addresses as --agent-ca",
					path, hosttoken.MaxCAs>>10)
			}
		}
		created, err := cl.CreateHostJoinToken(cmd.Context(), r)
		if err != nil {
			return err
		}
		return printJoinToken(env.UI, token, created)
	})
	cmd.AddCommand(&cobra.Command{Use: "list", Short: "List the join tokens of hosts", Args: cobra.NoArgs,
		Example: "  loggia host join-token list",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			tokens, err := cl.HostJoinTokens(cmd.Context())
			return output.PrintAll(env.UI, joinTokenTable, tokens, err)
		})}, &cobra.Command{Use: "revoke ID", Short: "Revoke a join token; the hosts that have joined stay", Args: cobra.ExactArgs(1),
		Example: "  loggia host join-token revoke 5f0c6a52-8f0e-4b7c-9d3a-2e6b1c7d4a90", ValidArgsFunction: cobra.NoFileCompletions,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			return cl.RevokeHostJoinToken(cmd.Context(), args[0])
		})})
	return cmd
}

func printJoinToken(ui *output.Printer, token hosttoken.Token, created v1.HostJoinToken) error {
	if token.OtherCAs != "" {
		for _, ca := range created.CAs {
			token.ClusterCAs, token.OtherCAs = token.ClusterCAs+ca, strings.ReplaceAll(token.OtherCAs, ca, "")
		}
	}
	token.Secret, token.Scope, created.Secret, created.CAs = created.Secret, created.Scope, "", nil
	makePrivate(ui)
	return ui.Print(struct {
		v1.HostJoinToken
		Token string `json:"token"`
	}{created, token.Format()}, output.Table{Rows: [][]string{{token.Format()}}, Wide: true})
}

func joinTokenTable(tokens ...v1.HostJoinToken) output.Table {
	t := output.Table{Head: []string{"ID", "SCOPE", "LABELS", "USED", "EXPIRES", "CREATED BY", "VALID"}}
	for _, k := range tokens {
		t.Add(k.ID, strings.Join(k.Scope, ","), strings.Join(describe.TagLines(k.Labels), ","), fmt.Sprintf("%d/%d", k.Used, k.Uses),
			printable.Time(k.Expires), k.CreatedBy, strings.TrimSuffix(output.YesNo(k.Obstacle == "")+": "+k.Obstacle, ": "))
	}
	return t
}
