package pullcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/internal/versioncmd"
	"loggia/cmd/loggia/workflow/connection"
	"loggia/cmd/loggia/workflow/imagefile"
	"loggia/gallery"
	"loggia/internal/printable"
)

// contactTimeout limits how long an unreachable cluster delays a command that only needs a digest.
const contactTimeout = 5 * time.Second

// identity is the result of verify FILE in JSON and YAML output.
type identity struct {
	Root string `json:"root"`
	Size int64  `json:"size"`
	Data int64  `json:"data"`
	// Versions is empty if none has the disk, and absent if the cluster could not be searched.
	Versions []versioncmd.DiskMatch `json:"versions,omitzero"`
}

// identify prints the digest of a file, and names the versions with that disk. The names go to standard error, because
// scripts read the digest from standard output. within is empty, or one GALLERY[/IMAGE] that must have such a version.
func identify(ctx context.Context, env *cli.Env, file string, within []string, flags imagefile.Input, which string) error {
	ui := env.UI
	local, err := imagefile.Open(ctx, ui, file, flags, which)
	if err != nil {
		return err
	}
	defer local.Close()
	res, err := computeRoot(ctx, ui, local)
	if err != nil {
		return err
	}

	out := identity{Root: res.Root.String(), Size: res.Size, Data: res.Data}
	matches, searchErr := searchDisk(ctx, env, within, out.Root)
	switch {
	case searchErr == nil:
		out.Versions = append([]versioncmd.DiskMatch{}, matches...)
	case len(within) > 0 || ctx.Err() != nil:
		return searchErr
	}
	if len(within) > 0 && len(matches) == 0 {
		return &gallery.Error{
			Kind:     gallery.ErrVerification,
			Op:       "verify",
			Resource: file,
			Message:  fmt.Sprintf("content digest %s does not match any version of %s that you may read", out.Root, within[0]),
		}
	}
	if err := ui.Print(out, output.Table{Rows: [][]string{{out.Root, file}}}); err != nil {
		return err
	}
	reportMatches(ui, matches, searchErr)
	return nil
}

func searchDisk(ctx context.Context, env *cli.Env, within []string, root string) ([]versioncmd.DiskMatch, error) {
	optional := len(within) == 0
	env.Conn.NoRetry = env.Conn.NoRetry || optional
	cl, err := env.Conn.Client()
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	if optional {
		contact, cancel := context.WithTimeout(ctx, contactTimeout)
		defer cancel()
		if _, err := cl.Me(contact); err != nil {
			return nil, err
		}
	}
	return versioncmd.FindDisks(ctx, env, cl, within, root)
}

func reportMatches(ui *output.Printer, matches []versioncmd.DiskMatch, searchErr error) {
	switch {
	case errors.Is(searchErr, connection.ErrNoAddress): // the command also works offline
	case searchErr != nil:
		ui.Warnf("cannot tell which version this is: %s", output.ErrorText(searchErr))
	case len(matches) == 0:
		ui.Notef("no version that you may read in this subscription, or that is shared with it, has this disk")
	}
	for _, m := range matches {
		disk := "the OS disk"
		if !m.IsOS() {
			disk = fmt.Sprint("data disk ", m.LUN)
		}
		if r := m.Revocation; r != nil {
			ui.Warnf("this is %s of %s, which is revoked: %s", disk, printable.Line(m.Version), printable.Line(r.Reason))
		} else {
			ui.Notef("this is %s of %s", disk, printable.Line(m.Version))
		}
	}
}
