package command

import "loggia/gallery"

func versionDefs() []Def {
	return []Def{
		def[VersionPut, *VersionPut, gallery.ImageVersion](KindVersionPut, "version.put"),
		def[VersionDelete, *VersionDelete, noValue](KindVersionDelete, "version.delete"),
	}
}

// VersionPut creates or replaces an image version and plans its replicas. Its disks come from uploads, and an update
// that omits them keeps them. Dropping a region with complete replicas fails with ErrNotAllowed, unless
// allowDeletionOfReplicatedLocations is set in the stored version or in this write. Its result is the
// *gallery.ImageVersion.
type VersionPut struct {
	Version gallery.ImageVersion `cbor:"1,keyasint"`
	If      Precondition         `cbor:"2,keyasint,omitzero"`
	// AllowRemoval permits dropping completed replicas in this write only.
	AllowRemoval bool `cbor:"3,keyasint,omitempty" since:"10"`
	// Restore brings back the soft-deleted version of this name and applies the write to it.
	Restore bool `cbor:"9,keyasint,omitempty" since:"10"`
}

// VersionDelete removes a version, and its disks and their replicas if nothing else uses them. It fails with
// ErrNotAllowed while blockDeletionBeforeEndOfLife protects the version.
type VersionDelete struct {
	Ref gallery.VersionRef `cbor:"1,keyasint"`
	If  Precondition       `cbor:"2,keyasint,omitzero"`
	// Purge deletes the version permanently, even if its gallery has soft delete.
	Purge bool `cbor:"3,keyasint,omitempty" since:"11"`
}

func (*VersionPut) Kind() Kind    { return KindVersionPut }
func (*VersionDelete) Kind() Kind { return KindVersionDelete }

func (c *VersionPut) Check() error { return c.Version.Validate() }

func (c *VersionDelete) Check() error { return checkVersionRef(c.Ref) }
