package bundling

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/atomicfile"
	"loggia/internal/clierr"
	"loggia/internal/digest"
	"loggia/internal/hostfs"
	"loggia/transfer/bundle"
)

// CreateOptions say what goes into a bundle. The caller has resolved both versions.
type CreateOptions struct {
	Version        v1.Version
	Base           *v1.Version // whose data is left out; may be nil
	AllowPlaintext bool        // accept an encrypted Version
	TempDir        string
	Warn           func(message string)
}

// Export is a bundle that is ready to be written.
type Export struct {
	Description
	scratch *bundle.Scratch
	inputs  []bundle.Input
}

// Prepare reads the settings, signatures and manifests of a version. The result must be closed.
func Prepare(ctx context.Context, cl *client.Client, o CreateOptions) (_ *Export, err error) {
	v := o.Version
	if err := checkExportable(ctx, cl, o); err != nil {
		return nil, err
	}
	image, err := cl.Image(ctx, v.Gallery, v.Image)
	if errors.Is(err, gallery.ErrForbidden) { // a role on the version alone
		o.Warn("you may not read the definition " + v.Gallery + "/" + v.Image + ", so the bundle lacks its settings")
	} else if err != nil {
		return nil, err
	}
	e := &Export{}
	if e.Description, err = describe(v, image); err != nil {
		return nil, err
	}
	if e.Settings.ExcludeFromLatest, err = excludedFromLatest(ctx, cl, v); err != nil {
		return nil, err
	}
	if err := e.addSignatures(ctx, cl, o); err != nil {
		return nil, err
	}
	if e.scratch, err = bundle.NewScratch(o.TempDir); err != nil {
		return nil, err
	}
	if err := e.addDisks(ctx, cl, o); err != nil {
		return nil, errors.Join(classify("", err), e.Close())
	}
	return e, nil
}

func checkExportable(ctx context.Context, cl *client.Client, o CreateOptions) error {
	for _, v := range []*v1.Version{&o.Version, o.Base} {
		if v != nil && (len(v.Imports) > 0 || len(v.Disks) == 0) {
			return &gallery.Error{
				Kind:     gallery.ErrConflict,
				Resource: nameOf(*v),
				Message:  "its disks have not been imported; see loggia status",
			}
		}
	}

	v := o.Version
	if o.Base != nil && o.Base.ID == v.ID {
		return clierr.Usagef("--base: %s is the version itself; name a version that the receiver already has", nameOf(v))
	}
	if v.HasEncryptedDisks() && !o.AllowPlaintext {
		return &gallery.Error{
			Kind:     gallery.ErrNotAllowed,
			Resource: nameOf(v),
			Message:  "it is encrypted, but a bundle is plaintext; add --allow-plaintext and protect the bundle yourself",
		}
	}

	actions, err := signing.Actions(ctx, cl, v)
	if err == nil && len(actions) > 0 {
		return &gallery.Error{
			Kind:     gallery.ErrNotAllowed,
			Resource: nameOf(v),
			Message:  "it has custom actions, which a bundle cannot carry; use loggia app pull, and create it with a template",
		}
	}
	return err
}

func (e *Export) addSignatures(ctx context.Context, cl *client.Client, o CreateOptions) error {
	v := o.Version
	list, err := cl.Signatures(ctx, v.Gallery, v.Image, v.Name)
	if err != nil {
		return err
	}
	for _, stored := range list.Value {
		s := Signature{SignedAs: strings.ToLower(cmp.Or(stored.SignedAs, e.Source().SignedImage())), Bundle: stored.Bundle}
		if err := e.checkSignature(s); err != nil { // a shared gallery does not reveal the names that were signed
			o.Warn(fmt.Sprintf("signature %s is left out: %v", stored.ID, err))
			continue
		}
		e.Signatures = append(e.Signatures, s)
	}
	return nil
}

// addDisks pairs each disk with the base's disk at the same LUN.
func (e *Export) addDisks(ctx context.Context, cl *client.Client, o CreateOptions) (err error) {
	e.inputs = make([]bundle.Input, len(e.Disks))
	for i, disk := range e.Disks {
		v := o.Version
		in := &e.inputs[i]
		if in.Disk, err = e.scratch.Remote(ctx, cl.Disk(v.Gallery, v.Image, v.Name, disk.LUN), disk.Root); err != nil {
			return err
		}

		if o.Base == nil {
			continue
		}
		base := *o.Base
		at := slices.IndexFunc(base.Disks, func(d v1.Disk) bool { return d.LUN == disk.LUN })
		if at < 0 {
			continue
		}

		root, err := digest.Parse(base.Disks[at].Root)
		if err == nil {
			in.Base, err = e.scratch.RemoteLike(ctx, cl.Disk(base.Gallery, base.Image, base.Name, disk.LUN), root, in.Disk)
		}
		if err != nil {
			return fmt.Errorf("--base: %w", err)
		}
		e.Base, e.Disks[i].Base = nameOf(base), &BaseDisk{Size: base.Disks[at].Size, Root: root}
	}

	if o.Base != nil && e.Base == "" {
		return clierr.Usagef("--base: %s has no disk at any LUN of %s; name an earlier version of it", nameOf(*o.Base), e.Name)
	}
	return nil
}

// Write writes the bundle and returns its size. progress may be nil.
func (e *Export) Write(ctx context.Context, w io.Writer, progress func(bundle.Progress)) (int64, error) {
	description, err := json.Marshal(e.Description)
	if err != nil {
		return 0, err
	}
	size, err := bundle.Write(ctx, w, description, e.inputs, progress)
	return size, classify("", err)
}

// Close frees the temporary files.
func (e *Export) Close() error { return e.scratch.Close() }

// WriteFile creates or replaces a file, which appears only once it is complete. A named pipe or a tape is written in
// place. With private, only the owner can read the file; otherwise the umask applies.
func WriteFile(path string, private bool, write func(io.Writer) error) error {
	info, err := os.Stat(path)
	switch {
	case err != nil:
	case info.IsDir() || info.Mode().Type() == fs.ModeDevice: // the rest of a block device would spoil the bundle
		return clierr.Usagef("--output %q: must be a file or a pipe, not a directory or block device", path)
	case !info.Mode().IsRegular():
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return errors.Join(write(f), f.Close())
	default:
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return err
		}
	}

	mode := fs.FileMode(0o666)
	if private {
		mode = 0o600
	}
	temporary := filepath.Join(filepath.Dir(path), ".loggia-bundle-"+rand.Text())
	f, err := os.OpenFile(temporary, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return fmt.Errorf("create %s: %w", path, errors.Unwrap(err))
	}

	if err = write(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = hostfs.Rename(temporary, path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(temporary))
	}
	return atomicfile.SyncDir(filepath.Dir(path))
}
