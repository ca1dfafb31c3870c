package main

import (
	"github.com/spf13/cobra"

	"loggia/api/client"
)

// operatorCommands runs backups, garbage collection, recovery and key rotation.
type operatorCommands struct{ *cli }

func (c operatorCommands) operatorCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "operator", Short: "Maintain the cluster: backup, recovery, garbage collection, keys, Raft"}
	raft := &cobra.Command{Use: "raft", Short: "Inspect and manage Raft"}
	raft.AddCommand(
		&cobra.Command{Use: "list-peers", Aliases: []string{"list"}, Short: "List the Raft peers", Args: cobra.NoArgs, RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			l, err := cl.RaftPeers(cmd.Context())
			if err != nil {
				return err
			}
			t := table{head: []string{"NODE", "REGION", "ADDRESS", "VOTER", "LEADER"}}
			for _, p := range l.Value {
				t.add(p.ID, p.Region, p.Address, yes(p.Voter), yes(p.Leader))
			}
			return c.print(l.Value, t)
		})},
		&cobra.Command{Use: "transfer-leader", Short: "Transfer leadership to another voter", Args: cobra.NoArgs, RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			return cl.TransferLeadership(cmd.Context())
		})},
		&cobra.Command{Use: "promote NODE", Short: "Promote a standby (non-voter) to voter", Args: cobra.ExactArgs(1), RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			return cl.Promote(cmd.Context(), args[0])
		})},
	)
	cmd.AddCommand(c.caCommand(), c.gossipKeyCommand(), c.expiryCommand(), c.downloadsCommand())
	cmd.AddCommand(raft, c.collectCommand(), c.recoverCommand(), c.backupCommand(), c.restoreCommand())
	return cmd
}
