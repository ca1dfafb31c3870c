package clustercmd

import (
	"cmp"
	"net"
	"net/url"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/clierr"
	"loggia/internal/progress"
	"loggia/node/member"
	"loggia/node/operatortoken"
)

func issueTokenCommand(env *cli.Env) *cobra.Command {
	var data string
	var r operatortoken.Request
	cmd := &cobra.Command{
		Use:   "issue-token",
		Short: "Issue an operator token from a node's data directory, if the admin token is lost",
		Args:  cobra.NoArgs,
		Long: `Print a new operator token. Run this on the machine of any member, as a user who can read its data directory.
The command needs no token, because that directory already controls the cluster. The activity log records it.

The cluster must have a leader. If the node is stopped, name another node with --address.`,
		Example: "  loggia operator issue-token --data /var/lib/loggia",
	}
	f := cmd.Flags()
	f.StringVar(&data, "data", param.Getenv("LOGGIA_SERVER_DATA", ""), "the node's data directory (LOGGIA_SERVER_DATA)")
	f.StringVar(&r.Name, "name", "admin-local", "name of the token in lists and in the activity log")
	f.DurationVar(&r.TTL, "ttl", 0, "lifetime, such as 30d (default: does not expire)")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if data == "" {
			return clierr.Usagef("--data is required: the node's data directory")
		}
		if f.Changed("ttl") && r.TTL <= 0 {
			return clierr.Usagef("--ttl %s: must be above 0; omit it for a token that does not expire", r.TTL)
		}
		r.Dir = member.Dir(data)
		for _, address := range connection.NodeURLs(env.Conn.Addresses) {
			u, err := url.Parse(address)
			if err != nil {
				return clierr.Usagef("--address %q: must be HOST:PORT or an https URL", address)
			}
			r.Others = append(r.Others, net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")))
		}

		done := progress.Waiting(env.UI.Err, "waiting for the leader")
		token, err := r.Send(cmd.Context())
		done()
		if err != nil {
			return err
		}
		return env.UI.PrintSecret(token, output.Table{Rows: [][]string{{token.Secret}}})
	}
	return cmd
}
