package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/cmd/loggia/workflow/param"
	"loggia/fsm/state"
	"loggia/internal/agefile"
	"loggia/internal/atomicfile"
	"loggia/internal/clierr"
	"loggia/internal/hostfs"
	"loggia/internal/printable"
	"loggia/internal/progress"
	"loggia/internal/terminal"
	"loggia/node/recovery"
)

func backupCommand(env *cli.Env) *cobra.Command {
	var recipients agefile.Recipients
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up the cluster state to a file",
		Args:  cobra.ExactArgs(1),
		Long: `Back up the cluster state: galleries, images, versions, replica locations, roles and tokens. Image data
stays in the stores. If all nodes are lost, "loggia operator restore" rebuilds the cluster from both.

The file contains the cluster's secrets. Protect it like a node's data directory, or encrypt it with --recipient.
The nodes' backups.encryption does not apply to this command.
The backup is verified before it replaces an existing file. FILE may be - for standard output; the backup
is then complete only if the exit code is 0.`,
		PreRunE: func(cmd *cobra.Command, args []string) (err error) {
			if args[0] == imagefile.Stdio && terminal.IsTerminal(env.UI.Out) {
				return clierr.Usagef("standard output is a terminal; redirect it, and omit -t from kubectl exec or podman exec")
			}
			if recipients, err = recipientsOf(cmd); err != nil {
				return err
			}
			return input.CheckParentDirectory(args[0])
		},
		RunE: env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) (err error) {
			var summary state.Summary
			name := args[0]
			download := func(w io.Writer) error {
				board := progress.NewTransient(env.UI.Err)
				defer board.Close()
				board.Set(progress.Bar{Name: "backup", Since: time.Now()})
				from, err := cl.Backup(cmd.Context())
				if err != nil {
					return err
				}
				defer from.Close()
				summary, err = recovery.InspectBackup(io.TeeReader(board.Reader("backup", from, 0), w))
				return err
			}
			write := download
			if !recipients.Empty() {
				write = func(w io.Writer) error {
					_, err := recipients.Encrypt(w, download)
					return err
				}
			}
			if name == imagefile.Stdio {
				env.UI.ProtectOutput()
				name, err = "standard output", write(env.UI.Out)
			} else {
				err = atomicfile.WriteFunc(name, 0o600, write)
			}
			if err != nil {
				return err
			}
			if err := hostfs.CheckPrivate(args[0]); err != nil && args[0] != imagefile.Stdio && recipients.Empty() {
				env.UI.Warnf("the backup holds the cluster's secrets, and %v", err)
			}
			fmt.Fprintf(env.UI.Err, "%s: %s, last write %s\n", name, printable.Count(summary.Versions, "version"),
				printable.Time(summary.Time))
			return nil
		}),
	}
	cmd.Flags().StringSlice("recipient", nil, "encrypt the backup to this age public key (age1...); may be repeated")
	cmd.Flags().String("recipients-file", "", "encrypt the backup to the age public keys in this file, one on each line")
	return cmd
}

// recipientsOf returns the public keys that the flags name. A flag without a key is an error, not a plain backup.
func recipientsOf(cmd *cobra.Command) (all agefile.Recipients, err error) {
	keys, _ := cmd.Flags().GetStringSlice("recipient")
	if cmd.Flags().Changed("recipient") {
		if all, err = agefile.ParseRecipients(keys); err != nil {
			return all, clierr.Usagef("--recipient: %w", err)
		}
	}
	path := input.ChangedText(cmd, "recipients-file")
	if path == nil {
		return all, nil
	}
	return param.ParseFile("--recipients-file", *path, func(text []byte) (agefile.Recipients, error) {
		lines := agefile.KeyLines(text)
		if len(lines) == 0 {
			return agefile.Recipients{}, errors.New("holds no key; write one public key on each line")
		}
		return agefile.ParseRecipients(append(keys, lines...))
	})
}

// addIdentityFlag adds the flag of a command that calls openBackup.
func addIdentityFlag(cmd *cobra.Command) {
	cmd.Flags().StringArray("identity", nil, "file with the age private key of an encrypted backup; may be repeated")
}

// backupFile reads the plain content of a backup.
type backupFile struct {
	io.Reader
	io.Closer
	size int64 // of the file; 0 for a stream
}

// openBackup opens a file or standard input, decrypts it if necessary, and returns its name for messages.
func openBackup(ui *output.Printer, cmd *cobra.Command, path string) (_ backupFile, name string, err error) {
	var identities []agefile.Identity
	keyFiles, _ := cmd.Flags().GetStringArray("identity")
	for _, keyFile := range keyFiles {
		keys, err := param.ParseFile("--identity", keyFile, agefile.ParseIdentities)
		if err != nil {
			return backupFile{}, "", err
		}
		identities = append(identities, keys...)
	}

	file, name, err := openFileOrStdin(cmd, path)
	if err != nil {
		return backupFile{}, "", err
	}
	content, encrypted, err := agefile.Open(file, identities...)
	switch {
	case errors.Is(err, agefile.ErrNoIdentity):
		err = clierr.Usagef("the backup %s is encrypted; give the file with its private key as --identity", name)
	case errors.Is(err, agefile.ErrWrongIdentity):
		err = fmt.Errorf("backup %s: %w; use a key that was a recipient when it was written, or another backup if this one is damaged",
			name, err)
	case err != nil:
		err = fmt.Errorf("backup %s: %w", name, err)
	case !encrypted && len(identities) > 0:
		ui.Warnf("the backup %s is not encrypted, so --identity is not used", name)
	}
	if err != nil {
		file.Close()
		return backupFile{}, "", err
	}
	return backupFile{content, file, fileSize(file)}, name, nil
}

func openFileOrStdin(cmd *cobra.Command, path string) (_ io.ReadCloser, name string, _ error) {
	if path != imagefile.Stdio {
		f, err := os.Open(path)
		return f, path, err
	}
	if terminal.IsTerminal(cmd.InOrStdin()) {
		return nil, "", clierr.Usagef("standard input is a terminal; redirect a backup to it, and omit -t from kubectl exec or podman run")
	}
	return io.NopCloser(cmd.InOrStdin()), "from standard input", nil
}

// fileSize returns the size of an open file, or 0 for a stream.
func fileSize(r io.Reader) int64 {
	f, ok := r.(*os.File)
	if !ok {
		return 0
	}
	info, err := f.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return 0
	}
	return info.Size()
}

func verifyBackupCommand(ui *output.Printer) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify-backup FILE",
		Short: "Check that this release can restore a backup",
		Args:  cobra.ExactArgs(1),
		Long: `Verify a backup's checksums, load its state into memory, and open the CA key with its secret. The command
writes nothing, needs no cluster and does not read the stores. FILE may be - for standard input.
An encrypted backup needs --identity.`,
		RunE: func(cmd *cobra.Command, args []string) error {
			from, name, err := openBackup(ui, cmd, args[0])
			if err != nil {
				return err
			}
			defer from.Close()

			board := progress.NewTransient(ui.Err)
			s, err := recovery.VerifyBackup(board.Reader("verify", from, from.size))
			board.Close()
			if err != nil {
				return fmt.Errorf("verify %s: %w; check another backup, or make one with `loggia operator backup`", name, err)
			}

			t := output.Table{Head: []string{"CLUSTER", "INDEX", "VERSIONS", "LAST WRITE"}}
			t.Add(string(s.Cluster.ID), fmt.Sprint(s.Index), fmt.Sprint(s.Versions), printable.Time(s.Time))
			return ui.Print(struct {
				Cluster  string    `json:"cluster"`
				Index    uint64    `json:"index"`
				Versions uint64    `json:"versions"`
				Written  time.Time `json:"written"`
			}{string(s.Cluster.ID), s.Index, s.Versions, s.Time}, t)
		},
	}
	addIdentityFlag(cmd)
	return cmd
}
