package galleries

import (
	"cmp"
	"slices"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/admission"
	"loggia/fsm/machine/internal/apply"
	"loggia/fsm/machine/internal/releases"
	"loggia/fsm/machine/internal/uploads"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// importingVersion returns a version and the position of its running import with the given id.
func importingVersion(view *state.View, ref gallery.VersionRef, id gallery.ImportID) (*gallery.ImageVersion, int, error) {
	v := view.Version(ref)
	if v == nil {
		return nil, 0, apply.NotFound("version", ref)
	}
	i := slices.IndexFunc(v.Imports, func(m gallery.DiskImport) bool { return m.ID == id && !m.Failed() })
	if i < 0 {
		return nil, 0, uploads.StaleImport(ref.String(), id)
	}
	return v, i, nil
}

func versionImported(e *apply.Entry, c *command.VersionImported) (*gallery.ImageVersion, error) {
	return versionImportedDisks(e, &command.VersionImportedDisks{
		Ref:      c.Ref,
		Import:   c.Import,
		Uploads:  []gallery.UploadID{c.Upload},
		BIOSOnly: c.BIOSOnly,
		Machine:  c.Machine,
	})
}

func versionImportedDisks(e *apply.Entry, c *command.VersionImportedDisks) (*gallery.ImageVersion, error) {
	v, i, err := importingVersion(e.View, c.Ref, c.Import)
	if err != nil {
		return nil, err
	}
	g := e.Gallery(v.Ref.GalleryRef)
	if g == nil {
		return nil, apply.NotFound("gallery", v.Ref.GalleryRef)
	}
	if len(c.Uploads) > 1 && !v.ImportsAllDisks() {
		return nil, apply.Fail(gallery.ErrConflict, c.Ref.String(), "an import with several disks must be the version's only source")
	}

	row := *v
	row.Disks = slices.Clone(v.Disks)
	row.BIOSOnly = v.BIOSOnly || c.BIOSOnly
	if o := v.Imports[i].Options; o.Checksum != "" && v.ImportsAllDisks() && e.Knows(feature.RepeatedImports) {
		row.ImportedFile = gallery.ImportedFile{Checksum: o.Checksum, Member: o.Member, AsIs: o.AsIs}
	}
	domain := e.DiskDomain(v, v.Imports[i].LUN, g.Domain())
	for n, upload := range c.Uploads {
		d, err := uploads.ImportedDisk(e.View, upload, domain, v.Location, v.Ref.Content())
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(row.Disks, func(x gallery.VersionDisk) bool { return x.Disk == d.ID }) {
			return nil, apply.Fail(gallery.ErrConflict, c.Ref.String(), "it has disk %s already", d.ID)
		}

		disk := gallery.VersionDisk{LUN: n - 1, Disk: d.ID}
		if n == 0 {
			disk.LUN = v.Imports[i].LUN
			disk.HostCaching = v.Imports[i].HostCaching
		}
		if err := fillDisk(e.View, row.Ref, &disk, domain); err != nil {
			return nil, apply.WithResource(err, c.Ref.String())
		}
		row.Disks = append(row.Disks, disk)
	}
	row.Imports = slices.Delete(slices.Clone(v.Imports), i, i+1)
	slices.SortFunc(row.Disks, func(a, b gallery.VersionDisk) int { return a.LUN - b.LUN })

	if discardKnownBuild(e, v, &row) {
		return v, nil
	}
	if v.Imports[i].LUN == gallery.LUNOS {
		if err := settleDefinition(e, v, c.Machine); err != nil {
			return nil, err
		}
	}
	putVersion(e.Tx, &row)
	return &row, nil
}

func versionImportFailed(e *apply.Entry, c *command.VersionImportFailed) (*gallery.ImageVersion, error) {
	v, i, err := importingVersion(e.View, c.Ref, c.Import)
	if err != nil {
		return nil, err
	}
	row := *v
	row.Imports = slices.Clone(v.Imports)
	row.Imports[i].Reason = c.Reason
	row.Imports[i].Message = c.Message
	putVersion(e.Tx, &row)
	return &row, nil
}

// discardReplaced removes the failed import that c replaces, if any. A later refusal of c undoes that with the entry.
func discardReplaced(e *apply.Entry, c *command.VersionPut) error {
	if c.Replaces == 0 {
		return nil
	}
	failed := e.Version(c.Version.Ref)
	if failed == nil || failed.ETag != c.Replaces {
		return apply.Fail(gallery.ErrPrecondition, c.Version.Ref.String(), "the failed import has changed; read it again")
	}
	if err := cmp.Or(checkVersionDeletable(e.Tx, failed), releases.CheckNotOnChannel(e.View, failed.Ref)); err != nil {
		return err
	}
	if err := discardFailedImport(e, failed, c.Version.Disks...); err != nil {
		return err
	}
	return admission.Check(e.View, c) // so far, c has only passed the rules for an update
}

// discardFailedImport removes a version that a failed import has left without disks. keep has the disks of its successor.
func discardFailedImport(e *apply.Entry, row *gallery.ImageVersion, keep ...gallery.VersionDisk) error {
	name := row.Ref.String()
	switch {
	case !row.ImportFailed() || len(row.Disks) > 0:
		return apply.Fail(gallery.ErrConflict, name, "it has disks, or its import is running; use loggia version delete")
	case e.ImportedByMirror(row):
		return apply.Fail(gallery.ErrConflict, name, "its import belongs to the image's mirror; use another version number")
	case e.Revocation(row.Ref) != nil:
		return apply.Fail(gallery.ErrRevoked, name, "it was revoked; use another version number")
	case len(e.LocksAt(row.Scope())) > 0:
		return apply.Fail(gallery.ErrLocked, name, "the version has a lock of its own; remove the lock and try again")
	}
	e.AddNote("failed import discarded")
	dropVersionKeepingRoles(e, row, keep...)
	return nil
}

// importedFileAfter returns the value of ImageVersion.ImportedFile after a write of row. old may be nil.
func importedFileAfter(e *apply.Entry, row, old *gallery.ImageVersion) gallery.ImportedFile {
	switch {
	case old == nil:
		return gallery.ImportedFile{}
	case old.ImportedFile.Checksum == "" && len(old.Imports) == 0 && e.Knows(feature.ComparedImports):
		return row.ImportedFile
	}
	return old.ImportedFile
}

// checkImports checks the imports of a new version and clears their failure fields.
func checkImports(view *state.View, row *gallery.ImageVersion) error {
	row.Imports = slices.Clone(row.Imports)
	for i := range row.Imports {
		m := &row.Imports[i]
		m.Import = *uploads.UntriedImport(&m.Import)
		if err := uploads.CheckImport(view, &m.Import, row.Ref.Content(), row.Ref.DiskField(m.LUN)); err != nil {
			return err
		}
		if slices.ContainsFunc(row.Imports[:i], func(x gallery.DiskImport) bool { return x.ID == m.ID }) {
			return apply.Invalid("", row.Ref.DiskField(m.LUN), "import %s is named twice", m.ID)
		}
	}
	return nil
}
