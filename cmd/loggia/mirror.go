package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/resource"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/cmd/loggia/workflow/display"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/pgp"
	"loggia/internal/printable"
	"loggia/internal/textinput"
)

// mirrorCommands keep images in step with files on other servers.
type mirrorCommands struct{ *cli }

func (c mirrorCommands) mirrorCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "mirror", Short: "Import a vendor's image whenever it changes", GroupID: groupResources}
	cmd.AddCommand(c.create(), c.sync(), c.list(),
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
		RunE: c.callWithName(2, func(cmd *cobra.Command, cl *client.Client, n []string) error {
			return run(cmd.Context(), cl, n[0], n[1])
		})}
}

func (c mirrorCommands) create() *cobra.Command {
	var s v1.MirrorSettings
	var interval time.Duration
	var noWait, dryRun bool
	var keyring string
	cmd := c.onImage("create", "Create or replace the mirror of an image", func(ctx context.Context, cl *client.Client, g, i string) error {
		if s.URL == "" {
			return clierr.Usagef("give --url, and --checksums if the vendor has a checksum list")
		}
		check := gallery.Mirror{URL: s.URL, Checksums: s.Checksums, Member: s.Member, Interval: interval, Location: "any"}
		err := resource.CheckMirror(check) // before an image is created for it
		if err != nil {
			return err
		}
		if s.Keyring, err = readKeyring(keyring); err != nil {
			return clierr.Usagef("--keyring: %w", err)
		}
		if s.Checksums == "" && s.Keyring == "" {
			fmt.Fprintln(c.err, "warning: without --checksums or --keyring, downloads are not verified")
		}
		s.IntervalSeconds = int64(interval / time.Second)
		if dryRun {
			return c.preview(ctx, cl, g, i, s)
		}
		if err := publishCommands(c).publisher(cl).EnsureImage(ctx, g, i, s.Location); err != nil {
			return err
		}
		m, err := cl.PutMirror(ctx, g, i, s)
		if err != nil {
			return err
		}
		return c.await(ctx, cl, m, noWait)
	})
	cmd.Long = `Check a vendor's file at an interval, and import each new build as version YYYYMMDD.0.N, with the image's defaults
and your current rights. Content that the image has or had, such as a revoked version, is not added again. The nodes'
imports configuration must allow both URLs. A missing image is created for Linux on x64.

In the paths of both URLs, * matches any part of a segment. It is matched against the checksum list or the server's
directory index, and the highest match in natural order wins. Try a pattern with --dry-run.

With --keyring, the list or the file must have a PGP signature by one of its keys.

The command waits for the first import. If that fails, the mirror stays and retries.`
	cmd.Example = `  loggia mirror create golden/debian --url https://images.example.org/debian-12.qcow2 \
    --checksums https://images.example.org/SHA512SUMS --interval 6h
  loggia mirror create golden/fedora --url 'https://images.example.org/releases/*/Cloud-*.qcow2' \
    --checksums 'https://images.example.org/releases/*/Cloud-*-CHECKSUM' --keyring fedora.gpg --dry-run`
	f := cmd.Flags()
	f.StringVar(&s.URL, "url", "", "URL of the disk image; may contain * (required)")
	f.StringVar(&s.Checksums, "checksums", "", "URL of a list with the image's SHA-256 or SHA-512; may contain *")
	f.StringVar(&keyring, "keyring", "", "file with the vendor's PGP public keys, armored or binary")
	f.BoolVar(&dryRun, "dry-run", false, "show the file that would be imported, and change nothing")
	f.DurationVar(&interval, "interval", gallery.DefaultMirrorInterval, "time between checks, 1m to 90d")
	f.StringVar(&s.Member, "member", "", "the disk's name, if the file is an archive")
	f.StringVar(&s.Location, "location", "", "region that downloads (default: as for import)")
	f.BoolVar(&noWait, "no-wait", false, "do not wait for the check and the import")
	return cmd
}

// readKeyring returns the armored keys of a file, or "" for no path. Errors omit the path, which may be a pasted key.
func readKeyring(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	f, err := os.Open(path)
	var data []byte
	if err == nil {
		defer f.Close()
		data, err = io.ReadAll(io.LimitReader(f, pgp.MaxKeyringFile+1))
	}
	if pathErr := (*fs.PathError)(nil); errors.As(err, &pathErr) {
		err = pathErr.Err
	}
	if err != nil {
		return "", fmt.Errorf("cannot read the file: %w", err)
	}
	keys, err := pgp.ParseKeyring(data)
	if err != nil {
		return "", err
	}
	return keys.Armor()
}

func (c mirrorCommands) preview(ctx context.Context, cl *client.Client, g, i string, s v1.MirrorSettings) error {
	p, err := cl.PreviewMirror(ctx, g, i, s)
	if errors.Is(err, gallery.ErrConflict) { // a failed check has the same exit code as without --dry-run
		return errors.New(err.Error())
	}
	if err != nil {
		return err
	}
	if p.CheckedIn != p.Location {
		fmt.Fprintf(c.err, "checked in %s; the mirror would run in %s, whose imports configuration may differ\n", p.CheckedIn, p.Location)
	}
	var bytes, signature string
	if p.Size > 0 {
		bytes = display.Size(p.Size)
	}
	if p.SignedBy != "" {
		signature = "the list is signed by " + p.SignedBy
	} else if p.FileSigned {
		signature = "the file has one, which the import verifies"
	}
	result := "would be imported, unless the image has or had its content"
	if p.Version != "" {
		result = "would be skipped: it has the content of version " + p.Version
	}
	return c.print(p, mirrorTable([][2]string{{"File", printable.URL(p.URL)}, {"Size", bytes}, {"Checksum", p.Checksum},
		{"Checksums", printable.URL(p.Checksums)}, {"Signature", signature}, {"Region", p.Location}, {"Result", result}}))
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
	if m.State == v1.MirrorCurrent && announced != "" && announced != m.Version && m.Offered != "" {
		fmt.Fprintf(c.err, "the file has the content of version %s, so no version was added\n", m.Offered)
	}
	switch err := c.show(m); {
	case err != nil:
		return err
	case m.State == v1.MirrorFailing:
		return fmt.Errorf("the mirror of %s failed and will retry: %s", name, m.Error)
	case m.State == v1.MirrorWaiting && !noWait:
		return fmt.Errorf("the mirror of %s is waiting: %s", name, m.Waiting)
	}
	return nil
}

func (c mirrorCommands) list() *cobra.Command {
	return &cobra.Command{Use: "list", Aliases: []string{"ls"}, Short: "List mirrors", Args: cobra.NoArgs, Example: "  loggia mirror list",
		RunE: c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			all, err := cl.Mirrors(cmd.Context())
			if err != nil {
				return err
			}
			t := table{head: []string{"IMAGE", "STATE", "VERSION", "CHECKED", "URL"}}
			for _, m := range all.Value {
				t.add(m.Gallery+"/"+m.Image, m.State, m.Version, display.Time(m.Checked), printable.URL(m.URL))
			}
			return c.print(all, t)
		})}
}

func (c mirrorCommands) show(m v1.Mirror) error {
	var source, keys string
	if m.OfferedRevoked {
		source = "has the content of revoked version " + m.Offered + ", which is not imported again"
	} else if m.Offered != "" && m.Offered != m.Version {
		source = "has the content of version " + m.Offered + ", which is not imported again"
	}
	if keyring, err := pgp.ParseKeyring([]byte(m.Keyring)); err == nil {
		keys = strings.Join(keyring.Fingerprints(), ", ")
	}
	return c.print(m, mirrorTable([][2]string{
		{"Image", m.Gallery + "/" + m.Image}, {"State", m.State}, {"Waiting", m.Waiting}, {"Error", m.Error},
		{"Source", source}, {"Importing", m.Importing}, {"Version", m.Version}, {"File", m.File}, {"Checksum", m.Checksum},
		{"URL", printable.URL(m.URL)}, {"Checksums", printable.URL(m.Checksums)}, {"PGP keys", keys}, {"Member", m.Member},
		{"Region", m.Location}, {"Interval", textinput.FormatDuration(time.Duration(m.IntervalSeconds) * time.Second)},
		{"Checked", display.Time(m.Checked)}, {"Next check", display.Time(m.NextCheck)}, {"Runs as", m.CreatedBy},
	}))
}

// mirrorTable omits the fields without a value.
func mirrorTable(fields [][2]string) (t table) {
	for _, field := range fields {
		if field[1] != "" {
			t.add(field[0]+":", field[1])
		}
	}
	return t
}

// reportMirrors names the caller's mirrors that do not keep their image current, for users who may not read the
// cluster's status. It is silent if it cannot list them.
func (c *cli) reportMirrors(ctx context.Context, cl *client.Client) {
	all, _ := cl.Mirrors(ctx)
	for _, m := range all.Value {
		if reason := cmp.Or(m.Waiting, m.Error); reason != "" {
			fmt.Fprintf(c.err, "warning: the mirror of %s/%s is not current: %s\n", m.Gallery, m.Image, printable.Line(reason))
		}
	}
}
