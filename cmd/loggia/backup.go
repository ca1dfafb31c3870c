package main

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/fsm/machine"
	"loggia/internal/atomicfile"
	"loggia/node"
	"loggia/node/recovery"
)

func (c operatorCommands) backupCommand() *cobra.Command {
	return &cobra.Command{Use: "backup FILE", Short: "Back up the cluster state to a file", Args: cobra.ExactArgs(1),
		Long: `Back up the cluster state: galleries, images, versions, replica locations, roles and tokens. Image data
stays in the stores. If all nodes are lost, "loggia operator restore" rebuilds the cluster from both.

The file contains the cluster's secrets. Protect it like a node's data directory.
The backup is verified before it replaces an existing file.`,
		RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			if err := checkParentDirectory(args[0]); err != nil {
				return err
			}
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
			fmt.Fprintf(c.err, "%s: %d versions, last write %s\n", args[0], len(m.View().AllVersions()), display.Time(m.View().Meta().Time))
			return nil
		})}
}

func (c operatorCommands) restoreCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "restore FILE", Short: "Restore a cluster from a backup after losing all nodes", Args: cobra.ExactArgs(1),
		Long: `Create a single-node cluster from a backup. This command takes the options of "loggia server". The data
directory must be empty and the region must exist in the backup. Then start the node and join others to it.

Restore only if no node survives, or you will have two clusters (split brain). If a node survives, use
"loggia operator recover".`}
	options, hold := serverOptions(cmd), addHoldDownloadsFlag(cmd)
	cmd.RunE = func(_ *cobra.Command, args []string) (err error) {
		o, err := options()
		if err != nil {
			return clierr.Usage(err)
		}
		f, err := os.Open(args[0])
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, f.Close()) }()
		restore := node.Restore
		if *hold {
			restore = node.RestoreHeld
		}
		r, err := restore(o, c.version, f, slog.New(slog.DiscardHandler))
		if err != nil {
			return fmt.Errorf("restore %s: %w", args[0], err)
		}
		t := table{head: []string{"CLUSTER", "NODE", "REGION", "LAST WRITE"}}
		t.add(string(r.Cluster), string(r.Node), o.Region, display.Time(r.Written))
		if err := c.print(r, t); err != nil {
			return err
		}
		c.printNextSteps(r.TokenFile, *hold)
		return nil
	}
	return cmd
}
