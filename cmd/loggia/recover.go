package main

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/node/member"
	"loggia/node/recovery"
)

func (c operatorCommands) recoverCommand() *cobra.Command {
	var data string
	var lost []string
	var sure bool
	cmd := &cobra.Command{Use: "recover", Short: "Recover the cluster from one node after a permanent loss of quorum", Args: cobra.NoArgs,
		Long: `A cluster without a quorum cannot accept writes. This command restarts it from one surviving node's state.
Other survivors follow that node once it runs. Lost nodes are removed: never start them again with their
old data directories, or you will have two clusters (split brain).

Stop the node and run this on its machine, as its user. Without --yes, the command only prints its plan and
the node's last Raft entry. Recover the survivor with the highest term, then the highest index.
Writes that reached only the lost nodes are lost.`}
	f := cmd.Flags()
	f.StringVar(&data, "data", env("LOGGIA_SERVER_DATA", ""), "the node's data directory (LOGGIA_SERVER_DATA)")
	f.StringSliceVar(&lost, "lost", nil, "ids of permanently lost nodes, or names of regions that lost all their nodes")
	f.BoolVar(&sure, "yes", false, "apply the recovery instead of printing the plan")
	hold := addHoldDownloadsFlag(cmd)
	cmd.RunE = func(*cobra.Command, []string) (err error) {
		if data == "" {
			return clierr.Usagef("--data is required: the node's data directory")
		}
		s, err := recovery.Open(member.Dir(data), slog.New(slog.DiscardHandler))
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.Close()) }()
		p, err := s.Plan(lost)
		if err == nil && *hold {
			err = s.HoldDownloads(&p)
		}
		if err != nil {
			return err
		}
		if sure {
			if err := s.Recover(p); err != nil {
				return fmt.Errorf("recover: %w", err)
			}
		}
		return c.recovered(p, sure, member.Dir(data))
	}
	return cmd
}

// recovered prints a recovery plan and says whether it was applied.
func (c operatorCommands) recovered(p recovery.Plan, done bool, dir member.Dir) error {
	t := table{head: []string{"NODE", "REGION", "ADDRESS", "VOTED", "NOW"}}
	for _, m := range p.Members {
		t.add(string(m.ID), string(m.Region), m.Address, yes(m.Voter), string(m.Fate))
	}
	if err := c.print(p, t); err != nil {
		return err
	}
	fmt.Fprintf(c.err, "last entry: term %d, index %d; last write %s\n", p.Term, p.Index, display.Time(p.Written))
	if !done {
		fmt.Fprintln(c.err, "nothing was changed; add --yes to apply this plan")
		return nil
	}
	c.printNextSteps(dir.TokenFile(), p.HoldDownloads)
	return nil
}

// afterRecovery takes the path of the operator token.
const afterRecovery = `done: start the node. An operator token is in %s
Retention and expiry are on hold. Repeat any lost locks, then run: loggia operator expiry resume
Garbage collection is off until you run: loggia operator gc on
`
