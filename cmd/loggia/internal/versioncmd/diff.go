package versioncmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/diff"
	"loggia/cmd/loggia/workflow/param"
	"loggia/internal/printable"
	"loggia/internal/progress"
)

func Diff(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "diff GALLERY/IMAGE/VERSION GALLERY/IMAGE/VERSION",
		Short: "Compare the settings, disks and bytes of two versions",
		Long: `Show what changes from the first version to the second. VERSION may be latest or a channel. Bytes are
counted in chunks from the manifests, so no disk data is downloaded. The connected region must hold both
versions for that. A difference below about 0.1% of a disk's data may include copies of unchanged data. The exit
code is 0 whether or not the versions differ.`,
		Args:    cobra.ExactArgs(2),
		GroupID: cli.GroupImages,
		Example: "  loggia diff prod/debian/1.0.0 prod/debian/latest",
	}

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		var versions [2]v1.Version
		for i, arg := range args {
			n, err := param.SplitName(arg, 3)
			if err != nil {
				return err
			}
			if versions[i], err = cl.Version(cmd.Context(), n[0], n[1], n[2], ""); err != nil {
				return err
			}
		}

		done := progress.Waiting(env.UI.Err, "comparing the manifests")
		report, err := diff.Compare(cmd.Context(), cl, versions[0], versions[1])
		done()
		if err != nil {
			return err
		}
		if hint := report.Hint(cmd.Context(), cl, versions[1]); hint != "" {
			env.UI.Notef("%s", hint)
		}
		return env.UI.Print(report, diffTable(report))
	})
	return cmd
}

func diffTable(r diff.Report) output.Table {
	t := output.Table{Head: []string{"", r.From, r.To, "CHANGE"}}
	for _, s := range r.Settings {
		change := "changed"
		if s.From == "" {
			change = "added"
		} else if s.To == "" {
			change = "removed"
		}
		t.Add(s.Name, printable.Dash(s.From), printable.Dash(s.To), change)
	}

	for _, d := range r.Disks {
		from := printable.Size(d.FromSize)
		to := printable.Size(d.ToSize)
		change := d.Change
		switch {
		case d.Bytes == nil:
			change += "; bytes unknown: " + d.Note
		case change == "added":
			from, change = "-", fmt.Sprintf("added: %s of data", printable.Size(d.Bytes.Added))
		case change == "removed":
			to, change = "-", fmt.Sprintf("removed: %s of data", printable.Size(d.Bytes.Removed))
		case change == "changed":
			change = fmt.Sprintf("changed: %s added, %s removed, %s shared", printable.Size(d.Bytes.Added),
				printable.Size(d.Bytes.Removed), printable.Size(d.Bytes.Shared))
		}
		t.Add("disk "+param.DiskName(d.LUN), from, to, change)
	}
	return t
}
