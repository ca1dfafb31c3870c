package command

import "loggia/gallery"

func importDisksDefs() []Def {
	return from(10,
		report[VersionImportedDisks, *VersionImportedDisks, gallery.ImageVersion](KindVersionImportedDisks, "version.importedDisks"))
}

// VersionImportedDisks is VersionImported for a file with several disks, such as an OVA. The import must
// be the version's only source. Its result is the *gallery.ImageVersion.
type VersionImportedDisks struct {
	Ref     gallery.VersionRef `cbor:"1,keyasint"`
	Import  gallery.ImportID   `cbor:"2,keyasint"`
	Uploads []gallery.UploadID `cbor:"3,keyasint"` // the OS disk, then the data disks from LUN 0

	BIOSOnly bool `cbor:"4,keyasint,omitempty" since:"13"` // as in gallery.ImageVersion
}

func (*VersionImportedDisks) Kind() Kind { return KindVersionImportedDisks }

func (c *VersionImportedDisks) Check() error {
	if n := len(c.Uploads); n < 2 || n-2 > gallery.MaxLUN {
		return &gallery.Error{Kind: gallery.ErrInvalid, Field: "uploads", Message: "must be an OS disk and one data disk per LUN"}
	}
	err := first(checkVersionRef(c.Ref), checkID("import", c.Import))
	for _, id := range c.Uploads {
		err = first(err, checkID("uploads", id))
	}
	return err
}
