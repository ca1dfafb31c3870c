package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/cli/localimage"
	"loggia/transfer/buffer"
	"loggia/transfer/known"
	"loggia/transfer/publish"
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
	at, err := here(ctx, cl, "upload")
	if err != nil {
		return err
	}
	if s.Location == "" {
		s.Location = at.region
	}
	s.ResourceGroup = cmp.Or(c.scope.resourceGroup, gallery.DefaultGroup)
	group, err := c.scope.groupID(ctx, cl)
	if err != nil {
		return err
	}
	src := source{lun: gallery.LUNOS, path: file, disk: disk}
	target := group + "/providers/Microsoft.Compute/snapshots/" + s.Name
	if s.Disk, err = c.send(ctx, cl, sending{name: "upload", source: src, fresh: fresh, request: func(context.Context) (v1.UploadRequest, error) {
		return v1.UploadRequest{Target: target}, nil
	}}); err != nil {
		return err
	}
	made, err := cl.PutSnapshot(ctx, s, client.Precondition{})
	if err != nil {
		return err
	}
	if err := forgetUpload(src, target); err != nil {
		return err
	}
	return c.print(made, snapshotTable(made))
}

func snapshotTable(s v1.Snapshot) table {
	return table{head: []string{"GROUP", "NAME", "LOCATION", "SIZE", "STATE"},
		rows: [][]string{{s.ResourceGroup, s.Name, s.Location, size(s.Size), s.State}}}
}

// sending is one disk on its way to a node.
type sending struct {
	name   string // what is shown before its progress
	source source
	fresh  bool
	sha256 bool
	// request makes what is needed for the upload and returns it without its id and size. The disk is read meanwhile, and nothing of it is sent before.
	request func(context.Context) (v1.UploadRequest, error)
}

// earlySpans is how many spans of a disk each worker may cut while the upload is opened: a quarter of a second's work.
const earlySpans = 4

// send uploads one disk and returns it.
func (c publishCommands) send(ctx context.Context, cl *client.Client, s sending) (string, error) {
	var refused error
	ask := func(ctx context.Context, fresh bool) (r v1.UploadRequest, err error) {
		defer func() { refused = err }()
		if r, err = s.request(ctx); err != nil {
			return r, err
		}
		r.Size = s.source.disk.Size()
		r.ID, err = uploadID(s.source, r.Target+r.EncryptionSet, s.fresh || fresh)
		return r, err
	}
	b := newBoard(c.err)
	started := time.Now()
	nodes := known.NewRecorder()
	opts := publish.Options{Pool: buffer.New(clientBuffers), SHA256: s.sha256, Early: earlySpans, Nodes: nodes.Put, Progress: func(p publish.Progress) {
		shown := bar{name: s.name, done: p.AllocatedRead, total: p.Allocated, note: size(p.SentStored) + " sent"}
		shown.pace(time.Since(started))
		b.set(shown)
	}}
	u, res, err := cl.PublishDisk(ctx, ask, s.source.disk, opts, func(note string) { b.set(bar{name: s.name, note: note}) })
	b.close()
	if refused != nil && errors.Is(err, refused) {
		return "", refused
	}
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", s.name, s.source.path, err)
	}
	if !res.Root.IsZero() { // else an earlier call had done it all
		localimage.Remember(ctx, nodes, s.source.disk.CacheKey(), res.Root)
	}
	fmt.Fprintf(c.err, "%s: %s of data, sent %s in %s\n", s.source.path, size(res.Data), size(res.SentStored), time.Since(started).Round(100*time.Millisecond))
	return u.Disk, nil
}
