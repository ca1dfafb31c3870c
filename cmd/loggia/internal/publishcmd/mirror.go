package publishcmd

import (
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
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/cmd/loggia/workflow/replication"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/clierr"
	"loggia/internal/pgp"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/internal/terminal"
	"loggia/internal/textinput"
)

func Mirror(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{Use: "mirror", Short: "Import a vendor's image whenever it changes", GroupID: cli.GroupRelease}
	cmd.AddCommand(mirrorCreate(env), mirrorSync(env), mirrorList(env),
		onImage(env, "show", "Show a mirror and its last check", func(ctx context.Context, cl *client.Client, g, i string) error {
			m, err := cl.Mirror(ctx, g, i)
			if err != nil {
				return err
			}
			publish.New(env.UI, cl).CheckImportedFirmware(ctx, g, i, m.Version)
			return showMirror(env.UI, m)
		}),
		onImage(env, "delete", "Delete a mirror and keep its versions", func(ctx context.Context, cl *client.Client, g, i string) error {
			return cl.DeleteMirror(ctx, g, i)
		}, "remove"))
	return cmd
}

func onImage(env *cli.Env, verb, short string, run func(ctx context.Context, cl *client.Client, g, i string) error,
	aliases ...string) *cobra.Command {
	return &cobra.Command{
		Use:     verb + " GALLERY/IMAGE",
		Aliases: aliases,
		Short:   short,
		Args:    cobra.ExactArgs(1),
		Example: "  loggia mirror " + verb + " golden/debian",
		RunE: env.CallWithName(2, func(cmd *cobra.Command, cl *client.Client, n []string) error {
			return run(cmd.Context(), cl, n[0], n[1])
		}),
	}
}

func mirrorCreate(env *cli.Env) *cobra.Command {
	var s v1.MirrorSettings
	var interval time.Duration
	var noWait, dryRun bool
	var keyring string
	cmd := onImage(env, "create", "Create or replace the mirror of an image",
		func(ctx context.Context, cl *client.Client, g, i string) error {
			if s.URL == "" {
				return clierr.Usagef("give --url, and --checksums if the vendor has a checksum list")
			}
			check := gallery.Mirror{URL: s.URL, Checksums: s.Checksums, Member: s.Member, Interval: interval, Location: "any"}
			err := resource.CheckMirror(check) // before an image is created for it
			if err != nil {
				return err
			}
			if s.RemoveKeyring && keyring != "" {
				return clierr.Usagef("give either --keyring or --remove-keyring")
			}
			if s.Keyring, err = readKeyring(keyring); err != nil {
				return clierr.Usagef("--keyring: %w", err)
			}
			if s.Checksums == "" && s.Keyring == "" {
				if old, _ := cl.Mirror(ctx, g, i); old.Keyring == "" || s.RemoveKeyring {
					fmt.Fprintln(env.UI.Err, "warning: without --checksums or --keyring, downloads are not verified")
				}
			}
			s.IntervalSeconds = int64(interval / time.Second)
			if dryRun {
				return previewMirror(ctx, env.UI, cl, g, i, s)
			}
			m, err := publish.New(env.UI, cl).Mirror(ctx, g, i, s)
			if err != nil {
				return err
			}
			return awaitMirror(ctx, env.UI, cl, m, noWait)
		})
	cmd.Long = `Check a vendor's file at an interval, and import each new build as version YYYYMMDD.0.N, with the image's defaults
and your current rights. Content that the image has or had, such as a revoked version, is not added again. The nodes'
imports configuration must allow both URLs. A missing image is created for Linux on x64.

In the paths of both URLs, * matches any part of a segment. It is matched against the checksum list or the server's
directory index, and the highest match in natural order wins. A release is above its candidates. Try a pattern
with --dry-run.

With --keyring, the list or the file must have a PGP signature by one of its keys. An existing mirror keeps its
keyring unless you give --keyring or --remove-keyring.

The command waits for the first import. If that fails, the mirror stays and retries.`
	cmd.Example = `  loggia mirror create golden/debian --url https://images.example.org/debian-12.qcow2 \
    --checksums https://images.example.org/SHA512SUMS --interval 6h
  loggia mirror create golden/fedora --url 'https://images.example.org/releases/*/Cloud-*.qcow2' \
    --checksums 'https://images.example.org/releases/*/Cloud-*-CHECKSUM' --keyring fedora.gpg --dry-run`
	f := cmd.Flags()
	f.StringVar(&s.URL, "url", "", "URL of the disk image; may contain * (required)")
	f.StringVar(&s.Checksums, "checksums", "", "URL of a list with the image's SHA-256 or SHA-512; may contain *")
	f.StringVar(&keyring, "keyring", "", "file with the vendor's PGP public keys, armored or binary")
	f.BoolVar(&s.RemoveKeyring, "remove-keyring", false, "remove the stored keyring and stop checking signatures")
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

func previewMirror(ctx context.Context, ui *output.Printer, cl *client.Client, g, i string, s v1.MirrorSettings) error {
	p, err := cl.PreviewMirror(ctx, g, i, s)
	if errors.Is(err, gallery.ErrConflict) { // a failed check has the same exit code as without --dry-run
		return errors.New(err.Error())
	}
	if err != nil {
		return err
	}
	if p.CheckedIn != p.Location {
		fmt.Fprintf(ui.Err, "checked in %s; the mirror would run in %s, whose imports configuration may differ\n", p.CheckedIn, p.Location)
	}
	var bytes, signature string
	if p.Size > 0 {
		bytes = printable.Size(p.Size)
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
	return ui.Print(p, mirrorTable([][2]string{{"File", printable.URL(p.URL)}, {"Size", bytes}, {"Checksum", p.Checksum},
		{"Checksums", printable.URL(p.Checksums)}, {"Signature", signature}, {"Region", p.Location}, {"Result", result},
		{"Passed over", passedOver(p.PassedOver)}}))
}

func mirrorSync(env *cli.Env) *cobra.Command {
	var noWait bool
	cmd := onImage(env, "sync", "Check a mirror's source now", func(ctx context.Context, cl *client.Client, g, i string) error {
		m, err := cl.SyncMirror(ctx, g, i)
		if err != nil {
			return err
		}
		return awaitMirror(ctx, env.UI, cl, m, noWait)
	})
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "do not wait for the check and the import")
	return cmd
}

// awaitMirror polls until a requested check and its import have ended, and shows the mirror.
func awaitMirror(ctx context.Context, ui *output.Printer, cl *client.Client, m v1.Mirror, noWait bool) error {
	name := m.Gallery + "/" + m.Image
	announced := ""
	board := progress.NewTransient(ui.Err)
	started := time.Now()
	defer board.Close()

	for !noWait && (m.State == v1.MirrorChecking || m.State == v1.MirrorImporting) {
		if m.Importing != "" && m.Importing != announced {
			announced = m.Importing
			fmt.Fprintf(board, "importing %s/%s in %s\n", name, announced, m.Location)
		}
		if terminal.IsTerminal(ui.Err) {
			board.Replace(mirrorBars(ctx, cl, m, started))
		}

		if err := backoff.Sleep(ctx, 250*time.Millisecond); err != nil {
			fmt.Fprintf(board, "the mirror continues; see loggia mirror show %s\n", name)
			return err
		}
		var err error
		if m, err = cl.Mirror(ctx, m.Gallery, m.Image); err != nil {
			return err
		}
	}
	board.Close()

	checked := m.State == v1.MirrorCurrent || m.State == v1.MirrorBehind
	if checked && announced != "" && announced != m.Version && m.Offered != "" {
		fmt.Fprintf(ui.Err, "the file has the content of version %s, so no version was added\n", m.Offered)
	}
	publish.New(ui, cl).CheckImportedFirmware(ctx, m.Gallery, m.Image, m.Version)

	switch err := showMirror(ui, m); {
	case err != nil:
		return err
	case m.State == v1.MirrorFailing:
		return fmt.Errorf("the mirror of %s failed and will retry: %s", name, m.Error)
	case m.State == v1.MirrorWaiting && !noWait:
		return fmt.Errorf("the mirror of %s is waiting: %s", name, m.Waiting)
	}
	return nil
}

// mirrorBars returns the progress of a mirror's import. Without any, it returns the mirror's state: the version may
// not exist yet, or the caller may not read it.
func mirrorBars(ctx context.Context, cl *client.Client, m v1.Mirror, started time.Time) []progress.Bar {
	if m.Importing != "" {
		s, err := cl.VersionStatus(ctx, m.Gallery, m.Image, m.Importing)
		if err == nil && len(s.Imports) > 0 {
			return replication.ImportBars(s)
		}
	}
	return []progress.Bar{{Name: m.Location, Since: started, Note: m.State}}
}

func mirrorList(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:     "list",
		Aliases: []string{"ls"},
		Short:   "List mirrors",
		Args:    cobra.NoArgs,
		Example: "  loggia mirror list",
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
			all, err := cl.Mirrors(cmd.Context())
			if err != nil {
				return err
			}
			t := output.Table{Head: []string{"IMAGE", "STATE", "VERSION", "CHECKED", "URL"}}
			for _, m := range all.Value {
				t.Add(m.Gallery+"/"+m.Image, m.State, m.Version, printable.Time(m.Checked), printable.URL(m.URL))
			}
			return env.UI.Print(all, t)
		}),
	}
}

func showMirror(ui *output.Printer, m v1.Mirror) error {
	var source, keys string
	if m.OfferedRevoked {
		source = "has the content of revoked version " + m.Offered + ", which is not imported again"
	} else if m.Offered != "" && m.Offered != m.Version {
		source = "has the content of version " + m.Offered + ", which is not imported again"
	}
	if keyring, err := pgp.ParseKeyring([]byte(m.Keyring)); err == nil {
		keys = strings.Join(keyring.Fingerprints(), ", ")
	}
	return ui.Print(m, mirrorTable([][2]string{
		{"Image", m.Gallery + "/" + m.Image}, {"State", m.State}, {"Waiting", m.Waiting}, {"Error", m.Error},
		{"Passed over", passedOver(m.PassedOver)},
		{"Source", source}, {"Importing", m.Importing}, {"Version", m.Version}, {"File", m.File}, {"Checksum", m.Checksum},
		{"URL", printable.URL(m.URL)}, {"Checksums", printable.URL(m.Checksums)}, {"PGP keys", keys}, {"Member", m.Member},
		{"Region", m.Location}, {"Interval", textinput.FormatDuration(time.Duration(m.IntervalSeconds) * time.Second)},
		{"Checked", printable.Time(m.Checked)}, {"Next check", printable.Time(m.NextCheck)}, {"Runs as", m.CreatedBy},
	}))
}

func passedOver(url string) string {
	if url == "" {
		return ""
	}
	return url + " is newer and has no match; if the vendor has renamed its files, run loggia mirror create with new URLs"
}

// mirrorTable omits the fields without a value.
func mirrorTable(fields [][2]string) (t output.Table) {
	for _, field := range fields {
		t.Detail(field[0], field[1])
	}
	return t
}
