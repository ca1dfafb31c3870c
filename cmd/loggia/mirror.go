package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/backoff"
)

// mirrorCommands keep images in step with files on other servers.
type mirrorCommands struct{ *cli }

func (c mirrorCommands) mirrorCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "mirror", Short: "Import a vendor's image whenever it changes", GroupID: groupResources}
	cmd.AddCommand(c.create(), c.sync(),
		&cobra.Command{Use: "list", Aliases: []string{"ls"}, Short: "List mirrors", Args: cobra.NoArgs,
			Example: "  loggia mirror list", RunE: c.call(c.list)},
		c.onImage("show", "Show a mirror and its last check", func(ctx context.Context, cl *client.Client, g, i string) error {
			m, err := cl.Mirror(ctx, g, i)
			if err != nil {
				return err
			}
			return c.show(m)
		}),
		c.onImage("delete", "Delete a mirror and keep its versions", func(ctx context.Context, cl *client.Client, g, i string) error {
			return cl.DeleteMirror(ctx, g, i)
		}, "remove"))
	return cmd
}

func (c mirrorCommands) onImage(verb, short string, run func(ctx context.Context, cl *client.Client, g, i string) error,
	aliases ...string) *cobra.Command {
	return &cobra.Command{Use: verb + " GALLERY/IMAGE", Aliases: aliases, Short: short, Args: cobra.ExactArgs(1),
		Example: "  loggia mirror " + verb + " golden/debian",
		RunE: c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
			n, err := names(args[0], 2)
			if err != nil {
				return err
			}
			return run(cmd.Context(), cl, n[0], n[1])
		})}
}

func (c mirrorCommands) create() *cobra.Command {
	var s v1.MirrorSettings
	var interval time.Duration
	var noWait bool
	cmd := c.onImage("create", "Create or replace the mirror of an image", func(ctx context.Context, cl *client.Client, g, i string) error {
		if s.URL == "" || s.Checksums == "" {
			return usageError{errors.New("give both --url and --checksums")}
		}
		check := gallery.Mirror{URL: s.URL, Checksums: s.Checksums, Member: s.Member, Interval: interval, Location: "any"}
		if err := resource.CheckMirror(check); err != nil { // before an image is created for it
			return err
		}
		if err := publishCommands(c).publisher(cl).EnsureImage(ctx, g, i, s.Location); err != nil {
			return err
		}
		s.IntervalSeconds = int64(interval / time.Second)
		m, err := cl.PutMirror(ctx, g, i, s)
		if err != nil {
			return err
		}
		return c.await(ctx, cl, m, noWait)
	})
	cmd.Long = `Read a checksum list at an interval. When the file's checksum changes, import and verify the file as version
YYYYMMDD.0.N, with the image's defaults and your current rights. The nodes' imports configuration must allow both URLs.
The signature of a PGP-signed list is not checked. A missing image is created for Linux on x64.

The command waits for the first import. If that fails, the mirror stays and retries.`
	cmd.Example = `  loggia mirror create golden/debian --url https://images.example.org/debian-12.qcow2 \
    --checksums https://images.example.org/SHA512SUMS --interval 6h`
	f := cmd.Flags()
	f.StringVar(&s.URL, "url", "", "URL of the disk image (required)")
	f.StringVar(&s.Checksums, "checksums", "", "URL of a list with the image's SHA-256 or SHA-512 (required)")
	f.DurationVar(&interval, "interval", gallery.DefaultMirrorInterval, "time between checks, 1m to 90d")
	f.StringVar(&s.Member, "member", "", "the disk's name, if the file is an archive")
	f.StringVar(&s.Location, "location", "", "region that downloads (default: as for import)")
	f.BoolVar(&noWait, "no-wait", false, "do not wait for the check and the import")
	return cmd
}

func (c mirrorCommands) sync() *cobra.Command {
	var noWait bool
	cmd := c.onImage("sync", "Check a mirror's source now", func(ctx context.Context, cl *client.Client, g, i string) error {
		m, err := cl.SyncMirror(ctx, g, i)
		if err != nil {
			return err
		}
		return c.await(ctx, cl, m, noWait)
	})
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "do not wait for the check and the import")
	return cmd
}

// await polls until a requested check and its import have ended, and shows the mirror.
func (c mirrorCommands) await(ctx context.Context, cl *client.Client, m v1.Mirror, noWait bool) error {
	name, announced := m.Gallery+"/"+m.Image, ""
	for !noWait && (m.State == v1.MirrorChecking || m.State == v1.MirrorImporting) {
		if m.Importing != "" && m.Importing != announced {
			announced = m.Importing
			fmt.Fprintf(c.err, "importing %s/%s in %s\n", name, announced, m.Location)
		}
		if err := backoff.Sleep(ctx, 250*time.Millisecond); err != nil {
			fmt.Fprintf(c.err, "the mirror continues; see loggia mirror show %s\n", name)
			return err
		}
		var err error
		if m, err = cl.Mirror(ctx, m.Gallery, m.Image); err != nil {
			return err
		}
	}
	if err := c.show(m); err != nil || m.State != v1.MirrorFailing {
		return err
	}
	return fmt.Errorf("the mirror of %s failed and will retry: %s", name, m.Error)
}

func (c mirrorCommands) list(cmd *cobra.Command, cl *client.Client, _ []string) error {
	all, err := cl.Mirrors(cmd.Context())
	if err != nil {
		return err
	}
	t := table{head: []string{"IMAGE", "STATE", "VERSION", "CHECKED", "URL"}}
	for _, m := range all.Value {
		t.add(m.Gallery+"/"+m.Image, m.State, m.Version, when(m.Checked), m.URL)
	}
	return c.print(all, t)
}

func (c mirrorCommands) show(m v1.Mirror) error {
	var t table
	for _, row := range [][2]string{
		{"Image", m.Gallery + "/" + m.Image}, {"State", m.State}, {"Error", m.Error}, {"Importing", m.Importing},
		{"Version", m.Version}, {"Checksum", m.Checksum}, {"URL", m.URL}, {"Checksums", m.Checksums}, {"Member", m.Member},
		{"Region", m.Location}, {"Interval", duration(time.Duration(m.IntervalSeconds) * time.Second)},
		{"Checked", when(m.Checked)}, {"Next check", when(m.NextCheck)}, {"Runs as", m.CreatedBy},
	} {
		if row[1] != "" {
			t.add(row[0]+":", row[1])
		}
	}
	return c.print(m, t)
}
