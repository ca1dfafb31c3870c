package clustercmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/internal/rescuecmd"
)

func Operator(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "operator", Short: "Maintain the cluster: backup, recovery, garbage collection, keys, Raft"}

	raft := &cobra.Command{Use: "raft", Short: "Inspect and manage Raft"}
	raft.AddCommand(
		&cobra.Command{
			Use:     "list-peers",
			Aliases: []string{"list"},
			Short:   "List the Raft peers",
			Args:    cobra.NoArgs,
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
				l, err := cl.RaftPeers(cmd.Context())
				if err != nil {
					return err
				}
				t := output.Table{Head: []string{"NODE", "REGION", "ADDRESS", "VOTER", "LEADER"}}
				for _, p := range l.Value {
					t.Add(p.ID, p.Region, p.Address, output.YesNo(p.Voter), output.YesNo(p.Leader))
				}
				return env.UI.Print(l.Value, t)
			}),
		},
		&cobra.Command{
			Use:   "transfer-leader [NODE]",
			Short: "Transfer leadership to another voter",
			Long: `Transfer leadership to NODE, or else to the voter that most nodes reach. NODE is an ID, an address, or a region
with one node. The command succeeds once the new leader is elected.

A witness passes the leadership on, and so does a voter that fewer nodes reach than another.`,
			Args: cobra.MaximumNArgs(1),
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				if len(args) > 0 {
					return cl.TransferLeadershipTo(cmd.Context(), args[0])
				}
				return cl.TransferLeadership(cmd.Context())
			}),
		},
		&cobra.Command{
			Use:   "promote NODE",
			Short: "Promote a standby (non-voter) to voter",
			Args:  cobra.ExactArgs(1),
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				return cl.Promote(cmd.Context(), args[0])
			}),
		},
	)

	cmd.AddCommand(caCommand(env), gossipKeyCommand(env), expiryCommand(env), downloadsCommand(env), rescuecmd.Takeover(env))
	cmd.AddCommand(raft, collectCommand(env), recoverCommand(env.UI), backupCommand(env), verifyBackupCommand(env.UI), restoreCommand(env))
	cmd.AddCommand(issueTokenCommand(env))
	return cmd
}

func expiryCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "expiry",
		Short: "Hold or resume retention and other deletions by age",
		Long: `A hold stops retention policies and the expiry of soft-deleted versions, uploads, activity events and usage
records. A recovery, a restore and an unconfirmed clock jump set it. "loggia status" shows it.`,
	}

	cmd.AddCommand(
		&cobra.Command{
			Use:     "hold REASON",
			Short:   "Hold expiry until it is resumed",
			Args:    cobra.ExactArgs(1),
			Example: `  loggia operator expiry hold "audit in progress"`,
			RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
				return cl.HoldExpiry(cmd.Context(), args[0])
			}),
		},
		resumeExpiryCommand(env))
	return cmd
}

func downloadsCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "downloads", Short: "Resume downloads after a recovery or restore"}
	cmd.AddCommand(&cobra.Command{
		Use:   "resume",
		Short: "Release the hold on downloads that a restore or recovery has set",
		Args:  cobra.NoArgs,
		Long: `Let hosts download versions again. First repeat the revocations that the recovered state lacks, with
loggia operator takeover. The command refuses while a store knows of such a revocation, and warns of other changes.`,
		Example: "  loggia operator downloads resume",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			changes, err := rescuecmd.WarnOfLaterChanges(cmd.Context(), env.UI, cl)
			if err != nil {
				env.UI.Warnf("could not ask whether the stores know of later revocations: %v", err)
			}
			if err := rescuecmd.CheckRevocationsRepeated(changes); err != nil {
				return err
			}
			if err := cl.ResumeDownloads(cmd.Context()); err != nil {
				return err
			}
			fmt.Fprintln(env.UI.Err, "downloads resumed")
			fmt.Fprintln(env.UI.Err, rescuecmd.AccessNotice)
			return nil
		}),
	})
	return cmd
}
