package main

import (
	"errors"
	"fmt"
	"log/slog"

	"github.com/spf13/cobra"

	"loggia/node/member"
	"loggia/node/recovery"
)

func (c *cli) recoverCommand() *cobra.Command {
	var data string
	var lost []string
	var sure bool
	cmd := &cobra.Command{Use: "recover", Short: "Let one node go on alone after most nodes that vote were lost for good", Args: cobra.NoArgs,
		Long: `After most of the nodes that vote were lost for good nothing can be changed any more. This makes one that is
left the beginning of the cluster that goes on, with all that it had heard of. The others that are left
follow it when it runs. Those that are lost are removed: never start them again with their data folders, or
there are two clusters.

Run it on the node's machine, as the user that the node runs as, while the node is stopped. Without --yes it
changes nothing and says what it would do, and which entry of the log is the node's last: of the nodes that are
left, recover the one with the highest term and, in that, the latest entry. What only the lost ones had is lost.`}
	f := cmd.Flags()
	f.StringVar(&data, "data", env("LOGGIA_SERVER_DATA", ""), "the node's data folder (LOGGIA_SERVER_DATA)")
	f.StringSliceVar(&lost, "lost", nil, "nodes that are gone for good: their ids, or the names of regions that are gone with all their nodes")
	f.BoolVar(&sure, "yes", false, "do it")
	cmd.RunE = func(*cobra.Command, []string) (err error) {
		if data == "" {
			return usageError{errors.New("--data: name the node's data folder")}
		}
		s, err := recovery.Open(member.Dir(data), slog.New(slog.DiscardHandler))
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.Close()) }()
		p, err := s.Plan(lost)
		if err != nil {
			return err
		}
		if sure {
			if err := s.Recover(p); err != nil {
				return fmt.Errorf("recover: %w", err)
			}
		}
		return c.recovered(p, sure)
	}
	return cmd
}

// recovered tells what was done, or what would be.
func (c *cli) recovered(p recovery.Plan, done bool) error {
	t := table{head: []string{"NODE", "REGION", "ADDRESS", "VOTED", "NOW"}}
	for _, m := range p.Members {
		t.add(string(m.ID), string(m.Region), m.Address, yes(m.Voter), string(m.Fate))
	}
	if err := c.print(p, t); err != nil {
		return err
	}
	fmt.Fprintf(c.err, "last entry: term %d, index %d; last write %s\n", p.Term, p.Index, when(p.Written))
	if !done {
		fmt.Fprintln(c.err, "nothing was changed; to do it, add --yes")
		return nil
	}
	fmt.Fprintln(c.err, "done: start the node. Garbage is collected again after: loggia operator collect on")
	return nil
}
