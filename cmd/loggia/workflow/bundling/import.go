package bundling

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/agent/localimage"
	"loggia/api/client"
	"loggia/api/sample"
	"loggia/api/signing"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/signature"
	"loggia/transfer/bundle"
	"loggia/transfer/delta"
	transfer "loggia/transfer/publish"
)

// ImportOptions say how a bundle becomes a version.
type ImportOptions struct {
	// Request has the new version's name and the user's settings, which override the bundle's.
	Request publish.Request
	// Base is the version that holds the bundle's base. If it is nil, Import looks for one.
	Base           *v1.Version
	DropSignatures bool
	// AllowPlaintext accepts that a version that was encrypted in its own cluster gets no encryption set.
	AllowPlaintext bool
}

// Import verifies the whole bundle, and then publishes it and attaches its signatures. p.Warn must be set.
// If the version exists with the same content, Import only repairs it and adds missing signatures.
func (b *Bundle) Import(ctx context.Context, p publish.Publisher, o ImportOptions) (v publish.Result, err error) {
	cl := p.Client
	r := o.Request
	r.AllowLeft = true // checked below, once the version has its signatures
	target := signing.Name{Gallery: r.Version.Gallery, Image: r.Version.Image, Version: r.Version.Name}
	if err := b.checkTarget(target, o.DropSignatures); err != nil {
		return v, err
	}

	r.Version.App = b.version(target).App
	if r.Definition, err = b.definitionFor(ctx, cl, target, p.Warn); err != nil {
		return v, err
	}

	have, err := cl.Version(ctx, target.Gallery, target.Image, target.Version, "")
	if err == nil && !publish.FailedImport(have) {
		err = b.addSourcesOfExisting(ctx, cl, &r, have, o.Base)
	} else if err == nil || errors.Is(err, gallery.ErrNotFound) {
		b.addSettings(&r)
		if b.Encrypted && !o.AllowPlaintext {
			b.requireEncryption(&r)
		}
		err = b.addSources(ctx, cl, &r, o.Base)
	}
	if err == nil {
		v, err = p.Publish(ctx, r)
	}
	if (errors.Is(err, bundle.ErrBase) || errors.Is(err, delta.ErrBase)) && ctx.Err() == nil && !errors.Is(err, bundle.ErrCorrupt) {
		err = fmt.Errorf("%w; if the base stays unreadable, import a bundle that was created without --base", err)
	}
	if err != nil {
		return v, classify(b.path, err)
	}

	if !o.DropSignatures {
		if err := b.attachSignatures(ctx, cl, target); err != nil {
			return v, fmt.Errorf("%s/%s/%s is imported, but lacks signatures; import it again to add them: %w",
				target.Gallery, target.Image, target.Version, err)
		}
	}
	if v.Existed {
		return v, p.CheckNotLeft(ctx, v)
	}
	return v, nil
}

func (b *Bundle) checkTarget(target signing.Name, dropSignatures bool) error {
	source := b.Source()
	if _, shared := gallery.ParseSharedName(target.Gallery); shared {
		return clierr.Usagef("cannot import into the shared gallery %q; name a GALLERY/IMAGE/VERSION of your own", target.Gallery)
	}
	switch isApp := strings.HasPrefix(target.Image, "@"); {
	case b.App != nil && !isApp:
		return clierr.Usagef("%s holds an application; name it GALLERY/@APP/VERSION", b.path)
	case b.App == nil && isApp:
		return clierr.Usagef("%s holds an image, but %q names an application", b.path, target.Image)
	case len(b.Signatures) > 0 && target.Version != source.Version && !dropSignatures:
		return clierr.Usagef("the signatures in %s cover the version number %s, and would not verify as %s; "+
			"keep the number, or add --drop-signatures", b.path, source.Version, target.Version)
	}
	return nil
}

// definitionFor returns the definition to create if the target's is missing. It refuses an existing one that would
// describe the disks wrongly, and warns if that one lacks features of the bundle.
func (b *Bundle) definitionFor(ctx context.Context, cl *client.Client, target signing.Name, warn func(string)) (v1.Image, error) {
	d := b.Definition
	have, err := cl.Image(ctx, target.Gallery, target.Image)
	switch {
	case err == nil:
		for _, field := range [][3]string{{"OS type", have.OSType, d.OSType}, {"OS state", have.OSState, d.OSState},
			{"generation", have.HyperVGeneration, d.Generation}, {"architecture", have.Architecture, d.Architecture}} {
			if field[1] != "" && field[2] != "" && !strings.EqualFold(field[1], field[2]) {
				return have, &gallery.Error{
					Kind:     gallery.ErrConflict,
					Resource: target.Gallery + "/" + target.Image,
					Message: fmt.Sprintf("has the %s %s, but the bundle has %.40q; import it into another image",
						field[0], field[1], field[2]),
				}
			}
		}
		if missing := d.featuresMissingFrom(have); len(missing) > 0 {
			warn(fmt.Sprintf("%s/%s lacks features that the bundle's image has: %.300q; an import does not change a definition, "+
				"so import it into a new image if hosts need them", target.Gallery, target.Image, strings.Join(missing, ", ")))
		}
	case errors.Is(err, gallery.ErrForbidden): // the publish checks the caller's rights
	case !errors.Is(err, gallery.ErrNotFound):
		return have, err
	case d.OSType == "":
		return have, &gallery.Error{
			Kind:     gallery.ErrNotFound,
			Resource: target.Gallery + "/" + target.Image,
			Message:  "does not exist, and the bundle lacks its settings; create it first",
		}
	}

	image := d.image()
	if b.App != nil && image.OSType == "" {
		image.OSType = "Linux" // only to pass validation: the application exists
	}
	if err == nil || b.App != nil {
		return image, nil
	}

	siblings, _ := cl.Images(ctx, target.Gallery) // the gallery may be missing too
	if !slices.ContainsFunc(siblings.Value, func(i v1.Image) bool {
		return strings.EqualFold(i.Publisher, d.Publisher) && strings.EqualFold(i.Offer, d.Offer) && strings.EqualFold(i.SKU, d.SKU)
	}) { // an identifier is unique in its gallery
		image.Publisher = d.Publisher
		image.Offer = d.Offer
		image.SKU = d.SKU
	}
	return image, nil
}

// addSettings applies the bundle's settings to a new version.
func (b *Bundle) addSettings(r *publish.Request) {
	r.Version.Tags = publish.MergeTags(b.Settings.Tags, r.Version.Tags)
	r.Version.EndOfLife = b.Settings.EndOfLife
	r.SHA256 = b.Settings.SHA256
	r.Version.ExcludeFromLatest = r.Version.ExcludeFromLatest || b.Settings.ExcludeFromLatest
}

// requireEncryption makes the request fail if the cluster would store the new version in plain text.
func (b *Bundle) requireEncryption(r *publish.Request) {
	validate := r.Validate
	r.Validate = func(v v1.Version) error {
		if v.EncryptionSet == "" {
			return &gallery.Error{
				Kind:     gallery.ErrNotAllowed,
				Resource: b.Name,
				Message: "is encrypted in its own cluster, and would be stored in plain text here, so nothing was sent; " +
					"add --encryption-set, or --allow-plaintext",
			}
		}
		if validate == nil {
			return nil
		}
		return validate(v)
	}
}

// addSources finds the bases, verifies the bundle and adds its disks to the request.
func (b *Bundle) addSources(ctx context.Context, cl *client.Client, r *publish.Request, named *v1.Version) error {
	if err := b.openScratch(); err != nil {
		return err
	}
	bases, err := b.remoteBases(ctx, cl, r, named)
	if err != nil {
		return err
	}
	if err := b.reader.Load(ctx, b.scratch, b.file); err != nil {
		return err
	}
	for i, d := range b.Disks {
		disk, err := b.openDisk(ctx, i, bases[i])
		if err != nil {
			return err
		}
		// A base that the request names needs no search, so the sample then covers only what that lacks.
		var picker sample.Picker
		if err := disk.EachChunk(ctx, r.Bases != nil, picker.Add); err != nil {
			return err
		}
		source := b.source(d, rawDisk{disk})
		source.Listing = disk
		source.Sample = picker.Sample()
		r.Sources = append(r.Sources, source)
	}
	return nil
}

// addSourcesOfExisting is addSources for a version that already exists. Unless the version has damaged or lost disks,
// Publish only compares the roots of the disks, so the bundle's base is not needed.
func (b *Bundle) addSourcesOfExisting(ctx context.Context, cl *client.Client, r *publish.Request, have v1.Version,
	base *v1.Version) error {
	lacking, err := publish.DisksToCure(ctx, cl, have)
	if err != nil {
		return err
	}
	if len(lacking) > 0 {
		return b.addSources(ctx, cl, r, base)
	}
	for _, d := range b.Disks {
		r.Sources = append(r.Sources, b.source(d, rawDisk{unreadDisk(d.Size)}))
	}
	return b.reader.Check(ctx)
}

func (b *Bundle) source(d Disk, disk diskformat.Disk) publish.Source {
	return publish.Source{LUN: d.LUN, Path: b.path, Root: d.Root.String(), Disk: localimage.Disk{Disk: disk}}
}

// attachSignatures adds the bundle's signatures to the version. It skips those that the version already has, so that a
// repeated import also succeeds if the version is locked.
func (b *Bundle) attachSignatures(ctx context.Context, cl *client.Client, target signing.Name) error {
	if len(b.Signatures) == 0 {
		return nil
	}
	have, err := cl.Signatures(ctx, target.Gallery, target.Image, target.Version)
	if err != nil {
		return err
	}
	value := func(s v1.Signature) []byte {
		parsed, _ := signature.ParseBundle(s.Bundle) // checked by the cluster or by parseDescription
		return parsed.Value
	}
	for _, s := range b.signaturesAs(target) {
		if slices.ContainsFunc(have.Value, func(h v1.Signature) bool { return bytes.Equal(value(h), value(s)) }) {
			continue
		}
		request := v1.Signature{SignedAs: s.SignedAs, Bundle: s.Bundle}
		if _, err := cl.AddSignature(ctx, target.Gallery, target.Image, target.Version, request); err != nil {
			return err
		}
	}
	return nil
}

// rawDisk presents a disk of a bundle as a local image.
type rawDisk struct{ transfer.Source }

func (rawDisk) Format() diskformat.Format { return diskformat.Raw }
func (rawDisk) Close() error              { return nil }

// unreadDisk stands in for a disk of a version that already exists. Its value is the disk's size. It is read only if
// the version is deleted during the import, and every read fails.
type unreadDisk int64

var errDeleted = errors.New("the version was deleted during the import; import it again")

func (d unreadDisk) Size() int64                        { return int64(d) }
func (unreadDisk) ReadAt([]byte, int64) (int, error)    { return 0, errDeleted }
func (unreadDisk) NextData(int64) (int64, int64, error) { return 0, 0, errDeleted }
