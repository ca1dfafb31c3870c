package publishcmd

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/printable"
)

func Upload(env *cli.Env) *cobra.Command {
	s := v1.Snapshot{}
	var flags imagefile.Input
	var tag []string
	var fresh bool
	cmd := &cobra.Command{
		Use:   "upload FILE --name NAME",
		Short: "Upload a disk image as a snapshot",
		Args:  cobra.ExactArgs(1),
		Long: `Upload a disk image as a snapshot in a resource group. Azure clients can create versions from it, for
example with az sig image-version create --os-snapshot NAME.

` + imagefile.FormatsHelp + ` Use - to read standard input.

Run the same command again to resume an interrupted upload.`,
	}
	f := cmd.Flags()
	f.StringVar(&s.Name, "name", "", "name of the snapshot")
	f.StringVar(&s.Location, "location", "", "region (default: the connected node's region)")
	f.StringVar(&s.OSType, "os-type", "", "Linux or Windows (default: what an OVA declares, or Linux)")
	f.StringVar(&s.Generation, "hyper-v-generation", "", "Hyper-V generation: V1 or V2 (default: what the image needs, or V2)")
	input.AddImageFlags(cmd, &flags)
	f.StringArrayVar(&tag, "tag", nil, "KEY=VALUE")
	f.BoolVar(&fresh, "fresh", false, "start from scratch instead of resuming an interrupted upload")
	_ = cmd.MarkFlagRequired("name")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		var err error
		if s.Tags, err = input.ParseTags(tag); err != nil {
			return err
		}
		return uploadSnapshot(cmd.Context(), env, cl, args[0], flags, fresh, s)
	})
	return cmd
}

func uploadSnapshot(ctx context.Context, env *cli.Env, cl *client.Client, file string, flags imagefile.Input,
	fresh bool, s v1.Snapshot) error {
	disk, err := imagefile.Open(ctx, env.UI, file, flags, "")
	if err != nil {
		return err
	}
	defer disk.Close()
	source := publish.Source{LUN: gallery.LUNOS, Path: file, Disk: disk}
	machine, err := publish.MachineOf(ctx, source, flags.AsIs)
	if err != nil {
		return err
	}
	fitting := publish.DefinitionFor(machine)
	s.OSType = cmp.Or(s.OSType, fitting.OSType)
	s.Generation = cmp.Or(s.Generation, fitting.HyperVGeneration)

	s.ResourceGroup = cmp.Or(env.Conn.Scope.ResourceGroup, gallery.DefaultGroup)
	group, err := env.Conn.Scope.GroupID(ctx, cl)
	if err != nil {
		return err
	}
	made, err := publish.New(env.UI, cl).Snapshot(ctx, s, group, source, fresh)
	if err != nil {
		return err
	}
	return env.UI.Print(made, snapshotTable(made))
}

func snapshotTable(s v1.Snapshot) output.Table {
	return output.Table{Head: []string{"GROUP", "NAME", "LOCATION", "SIZE", "STATE"},
		Rows: [][]string{{s.ResourceGroup, s.Name, s.Location, printable.Size(s.Size), s.State}}}
}
