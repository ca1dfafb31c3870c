package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/display"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	transfer "loggia/transfer/publish"
)

func (c publishCommands) uploadCommand() *cobra.Command {
	s := v1.Snapshot{}
	var flags imageFlags
	var tag []string
	var fresh bool
	cmd := &cobra.Command{Use: "upload FILE --name NAME", Short: "Upload a disk image as a snapshot", Args: cobra.ExactArgs(1),
		Long: `Upload a disk image as a snapshot in a resource group. Azure clients can create versions from it, for
example with az sig image-version create --os-snapshot NAME.

` + imageFormatsHelp + ` Use - to read standard input.

Run the same command again to resume an interrupted upload.`}
	f := cmd.Flags()
	f.StringVar(&s.Name, "name", "", "name of the snapshot")
	f.StringVar(&s.Location, "location", "", "region (default: the connected node's region)")
	f.StringVar(&s.OSType, "os-type", "Linux", "Linux or Windows")
	f.StringVar(&s.Generation, "hyper-v-generation", "V2", "Hyper-V generation: V1 or V2")
	flags.add(cmd)
	f.StringSliceVar(&tag, "tag", nil, "KEY=VALUE")
	f.BoolVar(&fresh, "fresh", false, "start from scratch instead of resuming an interrupted upload")
	_ = cmd.MarkFlagRequired("name")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		var err error
		if s.Tags, err = tags(tag); err != nil {
			return err
		}
		return c.uploadSnapshot(cmd.Context(), cl, args[0], flags, fresh, s)
	})
	return cmd
}

func (c publishCommands) uploadSnapshot(ctx context.Context, cl *client.Client, file string, flags imageFlags, fresh bool, s v1.Snapshot) error {
	disk, err := c.openImage(ctx, file, flags, "")
	if err != nil {
		return err
	}
	defer disk.Close()
	s.ResourceGroup = cmp.Or(c.scope.resourceGroup, gallery.DefaultGroup)
	group, err := c.scope.groupID(ctx, cl)
	if err != nil {
		return err
	}
	made, err := c.publisher(cl).Snapshot(ctx, s, group, publish.Source{LUN: gallery.LUNOS, Path: file, Disk: disk}, fresh)
	if err != nil {
		return err
	}
	return c.print(made, snapshotTable(made))
}

func snapshotTable(s v1.Snapshot) table {
	return table{head: []string{"GROUP", "NAME", "LOCATION", "SIZE", "STATE"},
		rows: [][]string{{s.ResourceGroup, s.Name, s.Location, display.Size(s.Size), s.State}}}
}

// uploadBar shows the upload of one disk. It implements publish.Tracker.
type uploadBar struct {
	board      *board
	out        io.Writer
	name, path string
	started    time.Time
}

func (u uploadBar) Progress(p transfer.Progress) {
	shown := bar{name: u.name, done: p.AllocatedRead, total: p.Allocated, note: display.Size(p.SentStored) + " sent"}
	shown.pace(time.Since(u.started))
	u.board.set(shown)
}

func (u uploadBar) Note(text string) { u.board.set(bar{name: u.name, note: text}) }

func (u uploadBar) Done(result transfer.Result, err error) {
	u.board.close()
	if err == nil {
		fmt.Fprintf(u.out, "%s: %s of data, sent %s in %s\n", u.path, display.Size(result.Data), display.Size(result.SentStored),
			time.Since(u.started).Round(100*time.Millisecond))
	}
}
