package command

import (
	"loggia/gallery"
	"loggia/internal/feature"
)

const (
	KindGalleryPut    Kind = 60
	KindGalleryDelete Kind = 61
	KindImagePut      Kind = 70
	KindImageDelete   Kind = 71
	KindVersionPut    Kind = 80
	KindVersionDelete Kind = 81
)

var galleryDefs = []Def{
	declare[GalleryPut, gallery.Gallery]("gallery.put", feature.Initial, byUser),
	declare[GalleryDelete, noValue]("gallery.delete", feature.Initial, byUser),
	declare[ImagePut, gallery.Image]("image.put", feature.Initial, byUser),
	declare[ImageDelete, noValue]("image.delete", feature.Initial, byUser),
	declare[VersionPut, gallery.ImageVersion]("version.put", feature.Initial, byUser),
	declare[VersionDelete, noValue]("version.delete", feature.Initial, byUser),
}

// GalleryPut creates or replaces a gallery. The proposer must fill in the fields that the client omitted. Apply sets
// the ETag and the times. Its result is the *gallery.Gallery.
type GalleryPut struct {
	Gallery gallery.Gallery `cbor:"1,keyasint"`
	If      Precondition    `cbor:"2,keyasint,omitzero"`
}

// GalleryDelete removes a gallery. It fails with ErrInUse if the gallery is not empty, and with ErrNotFound if it does
// not exist.
type GalleryDelete struct {
	Ref gallery.GalleryRef `cbor:"1,keyasint"`
	If  Precondition       `cbor:"2,keyasint,omitzero"`
}

func (*GalleryPut) Kind() Kind    { return KindGalleryPut }
func (*GalleryDelete) Kind() Kind { return KindGalleryDelete }

func (c *GalleryPut) Check() error { return c.Gallery.Validate() }

func (c *GalleryDelete) Check() error { return checkRef(c.Ref) }

func (c *GalleryPut) Action(r Resolver) Action {
	return galleryTarget(r, c.Gallery.Ref, c.Gallery.ResourceGroup).write()
}

func (c *GalleryDelete) Action(r Resolver) Action {
	return galleryTarget(r, c.Ref, gallery.DefaultGroup).delete()
}

// ImagePut creates or replaces an image definition. The proposer must fill in the fields that the client omitted. Its
// result is the *gallery.Image.
type ImagePut struct {
	Image gallery.Image `cbor:"1,keyasint"`
	If    Precondition  `cbor:"2,keyasint,omitzero"`
}

// ImageDelete removes an image definition. It fails with ErrInUse if the definition has versions.
type ImageDelete struct {
	Ref gallery.ImageRef `cbor:"1,keyasint"`
	If  Precondition     `cbor:"2,keyasint,omitzero"`
}

func (*ImagePut) Kind() Kind    { return KindImagePut }
func (*ImageDelete) Kind() Kind { return KindImageDelete }

func (c *ImagePut) Check() error {
	return first(c.Image.Validate(), c.Image.Retention.Validate(), c.Image.ValidateDefaults())
}

func (c *ImageDelete) Check() error { return checkImageRef(c.Ref) }

func (c *ImagePut) Action(r Resolver) Action { return imageTarget(r, c.Image.Ref).write() }

func (c *ImageDelete) Action(r Resolver) Action { return imageTarget(r, c.Ref).delete() }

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
	// Revoked is the reason for which a new version starts out revoked. A write to an existing version ignores it.
	Revoked string `cbor:"10,keyasint,omitempty" since:"16"`
	// Replaces is the etag of a failed import that the same entry first discards; see VersionDelete.FailedImport.
	Replaces uint64 `cbor:"11,keyasint,omitempty" since:"19"`
}

// VersionDelete removes a version, and its disks and their replicas if nothing else uses them. It fails with
// ErrNotAllowed while blockDeletionBeforeEndOfLife protects the version.
type VersionDelete struct {
	Ref gallery.VersionRef `cbor:"1,keyasint"`
	If  Precondition       `cbor:"2,keyasint,omitzero"`
	// Purge deletes the version permanently, even if its gallery has soft delete.
	Purge bool `cbor:"3,keyasint,omitempty" since:"11"`
	// FailedImport frees the name of a version whose import has failed and left no disk, so that it can be created
	// again. That counts as a write, and keeps the role assignments. Any other version fails with ErrConflict.
	FailedImport bool `cbor:"4,keyasint,omitempty" since:"18"`
}

func (*VersionPut) Kind() Kind    { return KindVersionPut }
func (*VersionDelete) Kind() Kind { return KindVersionDelete }

func (c *VersionPut) Check() error {
	if c.Revoked == "" {
		return c.Version.Validate()
	}
	return first(c.Version.Validate(), gallery.CheckRevocationReason(c.Revoked))
}

func (c *VersionDelete) Check() error { return checkVersionRef(c.Ref) }

func (c *VersionPut) Action(r Resolver) Action { return versionTarget(r, c.Version.Ref).write() }

func (c *VersionDelete) Action(r Resolver) Action {
	if c.FailedImport {
		return versionTarget(r, c.Ref).write()
	}
	return versionTarget(r, c.Ref).delete()
}
