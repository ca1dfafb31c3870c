package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/fsm/machine"
	"loggia/internal/atomicfile"
	"loggia/node"
	"loggia/node/recovery"
)

func (c *cli) backupCommand() *cobra.Command {
	return &cobra.Command{Use: "backup FILE", Short: "Write all that the cluster needs to go on without its nodes", Args: cobra.ExactArgs(1),
		Long: `Write the cluster's state to a file: galleries, images, versions and where their copies lie, rights, tokens. The
images themselves stay in the regions' stores. "loggia operator restore" makes a cluster of both when all nodes are lost.

The file holds the cluster's secrets, too: whoever has it can be the cluster. Keep it like a node's data folder.
It is read back before it gets its name; a file that was there is replaced.`,
		RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			m := machine.New()
			err := atomicfile.WriteFunc(args[0], 0o600, func(w io.Writer) error {
				from, err := cl.Backup(cmd.Context())
				if err != nil {
					return err
				}
				defer from.Close()
				_, err = recovery.ReadBackup(io.TeeReader(from, w), m)
				return err
			})
			if err != nil {
				return err
			}
			fmt.Fprintf(c.err, "%s: %d versions, last write %s\n", args[0], len(m.View().AllVersions()), when(m.View().Meta().Time))
			return nil
		})}
}

func (c *cli) restoreCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "restore FILE", Short: "Make the first node of a cluster whose nodes are all lost, from a backup", Args: cobra.ExactArgs(1),
		Long: `Make a new node that goes on with the state of a backup, alone. It takes the options of "loggia server", its data
folder must be empty, and its region must be one of the cluster's. Start it then, and let others join with tokens.

Do this only when no node of the cluster is left: else there are two clusters. Where one is left, see
"loggia operator recover".`}
	options := serverOptions(cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) (err error) {
		o, err := options()
		if err != nil {
			return usageError{err}
		}
		f, err := os.Open(args[0])
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		r, err := node.Restore(o, version, f, slog.New(slog.DiscardHandler))
		if err != nil {
			return fmt.Errorf("restore %s: %w", args[0], err)
		}
		t := table{head: []string{"CLUSTER", "NODE", "REGION", "LAST WRITE"}}
		t.add(string(r.Cluster), string(r.Node), o.Region, when(r.Written))
		if err := c.print(r, t); err != nil {
			return err
		}
		fmt.Fprintln(c.err, "done: start the node. Garbage is collected again after: loggia operator collect on")
		return nil
	}
	return cmd
}
