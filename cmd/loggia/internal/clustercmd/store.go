package clustercmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/clierr"
	"loggia/internal/printable"
	"loggia/internal/progress"
)

func Store(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "store", Short: "List, rebalance, drain and remove stores", Example: "  loggia store list"}
	cmd.AddCommand(storeListCommand(env), storeDrainCommand(env), storeSpreadCommand(env),
		storeRemoveCommand(env), abandonUploadCommand(env))
	return cmd
}

func abandonUploadCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "abandon-upload ID",
		Short: "End an unfinished upload, so that its space can be freed",
		Long: `End an upload that will not be resumed. "loggia status" and "loggia doctor" name the idle uploads, with their
ids and sizes. The next garbage collection frees the space. An upload that a version or snapshot uses is refused.`,
		Example: "  loggia store abandon-upload 0c6f3c1e-58a4-4a53-9d0b-6f1f2f1f7a10",
		Args:    cobra.ExactArgs(1),
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			if !gallery.ValidID(args[0]) {
				return clierr.Usagef("upload %q: must be a UUID in lower case; loggia status shows it", args[0])
			}
			err := cl.AbandonUpload(cmd.Context(), args[0])
			if err == nil {
				env.UI.Notef("the upload has ended; the next garbage collection frees its space")
			}
			return err
		}),
	}
}

func storeListCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List stores with their state and replicas",
		Args:    cobra.NoArgs,
		Example: "  loggia store list\n  loggia store list --region west -o json",
	}
	region := cmd.Flags().String("region", "", "list only this region's stores")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		all, err := cl.StoresWithUsage(cmd.Context(), *region)
		return output.PrintAll(env.UI, storeUsageTable, all.Value, err)
	})
	return cmd
}

func storeDrainCommand(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "drain REGION/NAME",
		Short: "Move a store's replicas to the region's other stores",
		Long: `Stop placing data on a store and move its replicas to the other stores of the region.
Each replica stays readable until its new copy is complete, and its data stays until a remaining replica
has been read back. The drain runs on the servers and survives restarts.`,
		Example: "  loggia store drain west/old --wait\n  loggia store drain west/old --cancel",
		Args:    cobra.ExactArgs(1),
	}
	wait := cmd.Flags().Bool("wait", false, "wait until the store has no replicas or open uploads")
	cancel := cmd.Flags().Bool("cancel", false, "stop draining; replicas that have moved do not move back")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		region, name, err := splitStorePath(args[0])
		switch {
		case err != nil:
		case *wait && *cancel:
			err = clierr.Usagef("--wait cannot be used with --cancel")
		case *cancel:
			err = cl.CancelDrain(cmd.Context(), region, name)
		default:
			if err = cl.DrainStore(cmd.Context(), region, name); err == nil {
				warnOfPartialStores(cmd.Context(), env.UI, cl, region, name)
			}
		}

		if err == nil && *wait {
			err = exit.StoppedWaiting(cmd.Context(), awaitDrain(cmd.Context(), env.UI, cl, region, name), "the drain continues")
		}
		if err != nil {
			return err
		}

		s, err := cl.Store(cmd.Context(), region, name)
		return output.PrintOne(env.UI, storeStatusTable, s, err)
	})
	return cmd
}

func warnOfPartialStores(ctx context.Context, ui *output.Printer, cl *client.Client, region, drained string) {
	all, err := cl.Stores(ctx, region)
	if err != nil {
		ui.Warnf("could not check which nodes serve the other stores: %v", err)
	}
	for _, name := range partialReceivers(all.Value, drained) {
		ui.Warnf("replicas may move to store %s/%s, which some nodes of %s/%s lack; list it on all nodes of the region",
			region, name, region, drained)
	}
}

// partialReceivers names the stores that can receive the replicas of a drained store, and lack one of its nodes.
func partialReceivers(stores []v1.StoreStatus, drained string) (names []string) {
	i := slices.IndexFunc(stores, func(s v1.StoreStatus) bool { return s.Name == drained })
	if i < 0 {
		return nil
	}
	for _, s := range stores {
		lacks := func(node string) bool { return !slices.Contains(s.Nodes, node) }
		if !s.Draining && s.Class == stores[i].Class && len(s.Nodes) > 0 && slices.ContainsFunc(stores[i].Nodes, lacks) {
			names = append(names, s.Name)
		}
	}
	return names
}

func awaitDrain(ctx context.Context, ui *output.Printer, cl *client.Client, region, name string) error {
	countdown := progress.NewCountdown(ui.Err, region+"/"+name, "replicas")
	defer countdown.Close()
	for {
		s, err := cl.Store(ctx, region, name)
		if err != nil || s.Replicas+s.Uploads == 0 {
			return err
		}
		if !s.Draining {
			return fmt.Errorf("the drain of %s/%s was canceled", region, name)
		}
		line := fmt.Sprintf("replicas left: %d, open uploads: %d", s.Replicas, s.Uploads)
		if s.Kept > 0 {
			line += fmt.Sprintf(", waiting for a read-back: %d", s.Kept)
		}
		if s.DrainError != "" {
			line += fmt.Sprintf(", blocked by %q", s.DrainError)
		}
		countdown.Update(s.Replicas, line)
		if backoff.Sleep(ctx, time.Second) != nil {
			return ctx.Err()
		}
	}
}

func storeRemoveCommand(env *cli.Env) *cobra.Command {
	var removal v1.StoreRemoval
	cmd := &cobra.Command{
		Use:   "remove REGION/NAME",
		Short: "Remove a drained or lost store from the cluster",
		Long: `Remove a store that holds no replicas. With --lost, drop its replicas and replicate them again to the
region's other stores. No objects are deleted. A node that still has the store in its configuration adds it
again, empty, when it restarts.

--lost is refused while the store is available, or while a version or snapshot has no complete copy, free of known
damage, on another available store. The command does not read those copies; "loggia verify" does.`,
		Example: "  loggia store remove west/old\n  loggia store remove west/main --lost",
		Args:    cobra.ExactArgs(1),
	}
	cmd.Flags().BoolVar(&removal.Lost, "lost", false, "the store's data is gone: replicate it again from other copies")
	cmd.Flags().BoolVar(&removal.Force, "force", false, "with --lost: even if the store is available or has last copies")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		region, name, err := splitStorePath(args[0])
		if err != nil {
			return err
		}
		if removal.Force && !removal.Lost {
			return clierr.Usagef("--force requires --lost")
		}

		removed, err := cl.RemoveStore(cmd.Context(), region, name, removal)
		if err != nil {
			return err
		}

		var t output.Table
		t.Add("removed", args[0])
		t.Add("replicas dropped", fmt.Sprint(removed.Replicas))
		for _, name := range removed.LastCopies {
			t.Add("no readable copy left", name)
		}
		return env.UI.Print(removed, t)
	})
	return cmd
}

func splitStorePath(arg string) (region, name string, err error) {
	region, name, _ = strings.Cut(arg, "/")
	if strings.Trim(region, ".") == "" || strings.Trim(name, ".") == "" || strings.Contains(name, "/") {
		return "", "", clierr.Usagef("%.100q: expected REGION/NAME, as shown by `loggia store list`", arg)
	}
	return region, name, nil
}

func storeStatusTable(all ...v1.StoreStatus) output.Table {
	t := output.Table{Head: []string{"STORE", "STATE", "CLASS", "ZONE", "NODES", "REPLICAS", "PENDING", "LAST COPIES", "FREE",
		"LOCATION", "NOTE"}}
	for _, s := range all {
		free := "-"
		if s.Total > 0 {
			free = printable.Size(s.Free)
		}
		var notes []string
		if problem := cmp.Or(s.DrainError, s.Reason); problem != "" {
			notes = append(notes, problem)
		}
		if s.Damaged > 0 {
			notes = append(notes, fmt.Sprintf("damaged replicas: %d", s.Damaged))
		}
		if s.Kept > 0 {
			notes = append(notes, fmt.Sprintf("replicas kept until another has been read back: %d", s.Kept))
		}
		if s.Draining && s.Replicas+s.Uploads == 0 {
			notes = append(notes, "drained, ready to remove")
		}
		if note := usageNote(s.Usage); note != "" {
			notes = append(notes, note)
		}
		t.Add(s.Region+"/"+s.Name, describe.StoreStateText(s.Store), s.Class, printable.Dash(s.Zone), fmt.Sprint(len(s.Nodes)),
			fmt.Sprint(s.Replicas), fmt.Sprint(s.Pending), fmt.Sprint(len(s.LastCopies)), free, s.Location,
			printable.Dash(strings.Join(append(notes, s.Warnings...), "; ")))
	}
	return t
}

// storeUsageTable is storeStatusTable with the sizes. They come last, because scripts rely on the positions of the other columns.
func storeUsageTable(all ...v1.StoreStatus) output.Table {
	t := storeStatusTable(all...)
	t.Head = append(t.Head, "STORED", "IMAGE DATA")
	for i, s := range all {
		stored, imageData := "unknown", "unknown"
		if s.Usage != nil {
			imageData = printable.Size(s.Usage.ImageData)
		}
		if s.Usage != nil && s.Usage.Stored != nil {
			stored = printable.Size(*s.Usage.Stored)
		}
		t.Rows[i] = append(t.Rows[i], stored, imageData)
	}
	return t
}

func usageNote(u *v1.StoreUsage) string {
	switch {
	case u == nil || u.Note == "":
		return ""
	case u.Stored == nil:
		return "size unknown: " + u.Note
	}
	return "size as of " + printable.Time(u.Measured) + ": " + u.Note
}
