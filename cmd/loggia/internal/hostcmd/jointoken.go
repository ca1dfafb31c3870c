package hostcmd

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/hosttoken"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

func joinToken(env *cli.Env) *cobra.Command {
	var r v1.HostJoinTokenRequest
	cmd := &cobra.Command{
		Use:   "join-token --scope GALLERY",
		Short: "Create a token for loggia agent join",
		Args:  cobra.NoArgs,
		Long: `Print a token with which machines add themselves as hosts. It has the cluster's addresses and CAs, and is shown
once. It works only as long as you may add such hosts yourself. On a terminal, the command to paste on the host follows.`,
		Example: "  loggia host join-token --scope golden --region east --label ring=shop --uses 200 --ttl 7d > token",
	}

	f := cmd.Flags()
	f.StringSliceVar(&r.Scope, "scope", nil, scopeHelp+input.RequiredSuffix)
	f.StringArray("label", nil, "KEY=VALUE, for each host that joins")
	f.StringVar(&r.HostName, "name", "", "the host's name in the command to paste, which must be free (default: the machine's)")
	f.StringVar(&r.Channel, "channel", "", "the channel that the command to paste follows (default: stable)")
	f.IntVar(&r.Uses, "uses", 1, "how many hosts may join")
	f.StringVar(&r.TTL, "ttl", "24h", "lifetime of the token, at most 365d")
	ca := f.String("agent-ca", "", `file with the CA of a load balancer, or "system" for a public one (default: --cacert)`)
	addPlacementFlags(cmd)

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) (err error) {
		var token hosttoken.Token
		if r.Labels, err = input.Labels(cmd, "label"); err != nil {
			return err
		}
		p, err := newPlacement(cmd, env, cl)
		if err != nil {
			return err
		}

		if path := cmp.Or(*ca, env.Conn.CACert); path != "" && *ca != "system" {
			if token.OtherCAs, err = param.ParseFile("--agent-ca", path, certificates); err != nil {
				return err
			} else if n := len(token.OtherCAs); n == 0 || n > hosttoken.MaxCAs {
				return clierr.Usagef("%s must hold certificates in PEM, at most %d KiB; pass the CA of the hosts' addresses as --agent-ca",
					path, hosttoken.MaxCAs>>10)
			}
		}

		r.Addresses, r.Region = p.own, p.hostRegion()
		created, err := cl.CreateHostJoinToken(cmd.Context(), r)
		if err != nil {
			return err
		}

		token.Addresses = p.addresses(created.Region, created.Nodes)
		created.Nodes = nil
		return printJoinToken(env.UI, token, created, joinArguments(r.HostName, gallery.FollowsOfScope(created.Scope, r.Channel)))
	})

	cmd.AddCommand(&cobra.Command{
		Use:     "list",
		Short:   "List the join tokens of hosts",
		Args:    cobra.NoArgs,
		Example: "  loggia host join-token list",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			tokens, err := cl.HostJoinTokens(cmd.Context())
			return output.PrintAll(env.UI, joinTokenTable, tokens, err)
		}),
	}, &cobra.Command{
		Use:               "revoke ID",
		Short:             "Revoke a join token; the hosts that have joined stay",
		Args:              cobra.ExactArgs(1),
		Example:           "  loggia host join-token revoke 5f0c6a52-8f0e-4b7c-9d3a-2e6b1c7d4a90",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			return cl.RevokeHostJoinToken(cmd.Context(), args[0])
		}),
	})
	return cmd
}

func printJoinToken(ui *output.Printer, token hosttoken.Token, created v1.HostJoinToken, arguments string) error {
	if token.OtherCAs != "" {
		for _, ca := range created.CAs {
			token.ClusterCAs, token.OtherCAs = token.ClusterCAs+ca, strings.ReplaceAll(token.OtherCAs, ca, "")
		}
	}
	token.Secret = created.Secret
	token.Scope = created.Scope
	created.Secret = ""
	created.CAs = nil
	err := ui.PrintSecret(struct {
		v1.HostJoinToken
		Token string `json:"token"`
	}{created, token.Format()}, output.Table{Rows: [][]string{{token.Format()}}, Wide: true})
	if err == nil {
		ui.OfferJoin("Paste this as root on the host. Adjust the name, the channel and the driver if you need others.",
			token.Format(), arguments, "loggia-agent")
	}
	return err
}

// joinArguments returns the arguments of the suggested loggia agent join command. Without a name, that command names the
// host after its machine.
func joinArguments(name string, follow []string) string {
	arguments := `agent join --name "$(uname -n | tr A-Z a-z)"`
	if name != "" {
		arguments = "agent join --name " + output.ShellQuote(name)
	}
	for _, entry := range follow {
		arguments += " --follow " + output.ShellQuote(entry)
	}
	return arguments + " --driver directory --set path=/srv/images"
}

func joinTokenTable(tokens ...v1.HostJoinToken) output.Table {
	t := output.Table{Head: []string{"ID", "SCOPE", "LABELS", "USED", "EXPIRES", "CREATED BY", "VALID"}}
	for _, k := range tokens {
		t.Add(k.ID, strings.Join(k.Scope, ","), strings.Join(describe.TagLines(k.Labels), ","), fmt.Sprintf("%d/%d", k.Used, k.Uses),
			printable.Time(k.Expires), k.CreatedBy, strings.TrimSuffix(output.YesNo(k.Obstacle == "")+": "+k.Obstacle, ": "))
	}
	return t
}
