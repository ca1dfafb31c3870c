package main

import (
	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/gallery"
)

func addSoftDeleteFlags(cmd *cobra.Command) {
	cmd.Flags().Bool("soft-delete", false, "keep deleted versions restorable (=false turns it off)")
	cmd.Flags().Int("soft-delete-days", gallery.DefaultSoftDeleteDays, "days to keep deleted versions, 1 to 365; implies --soft-delete")
}

// changedSoftDelete returns the settings that the user gave, and nil for the others.
func changedSoftDelete(cmd *cobra.Command) (enabled *bool, days *int, err error) {
	if n, _ := cmd.Flags().GetInt("soft-delete-days"); cmd.Flags().Changed("soft-delete-days") {
		if n < 1 || n > gallery.MaxSoftDeleteDays {
			return nil, nil, clierr.Usagef("--soft-delete-days: %d: must be 1 to %d", n, gallery.MaxSoftDeleteDays)
		}
		enabled, days = new(true), &n
	}
	if on, _ := cmd.Flags().GetBool("soft-delete"); cmd.Flags().Changed("soft-delete") {
		enabled = &on
	}
	return enabled, days, nil
}

func (c versionCommands) versionListDeleted() *cobra.Command {
	cmd := &cobra.Command{Use: "list-deleted GALLERY/IMAGE", Short: "List the soft-deleted versions of an image",
		Args: cobra.ExactArgs(1), Example: "  loggia version list-deleted prod/debian"}
	cmd.RunE = c.callWithName(2, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		deleted, err := cl.DeletedVersions(cmd.Context(), n[0], n[1])
		if err != nil {
			return err
		}
		t := table{head: []string{"VERSION", "DELETED", "BY", "RESTORABLE UNTIL"}}
		for _, d := range deleted.Value {
			t.add(shortResource(d.ID), display.Time(d.Deleted), display.Dash(d.DeletedBy), display.Time(d.Expires))
		}
		return c.print(deleted.Value, t)
	})
	return cmd
}

func (c versionCommands) versionRestore() *cobra.Command {
	cmd := &cobra.Command{Use: "restore GALLERY/IMAGE/VERSION", Short: "Restore a soft-deleted version",
		Args: cobra.ExactArgs(1), Example: "  loggia version restore prod/debian/1.0.0"}
	cmd.RunE = c.callWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		v, err := cl.RestoreVersion(cmd.Context(), n[0], n[1], n[2])
		if err != nil {
			return err
		}
		return c.print(v, versionTable(v))
	})
	return cmd
}

func (c versionCommands) versionPurge() *cobra.Command {
	cmd := &cobra.Command{Use: "purge GALLERY/IMAGE/VERSION", Short: "Permanently delete a soft-deleted version",
		Args: cobra.ExactArgs(1), Example: "  loggia version purge prod/debian/1.0.0"}
	cmd.RunE = c.callWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		return cl.PurgeVersion(cmd.Context(), n[0], n[1], n[2])
	})
	return cmd
}
