package command

import "loggia/gallery"

func galleryDefs() []Def {
	return []Def{
		def[GalleryPut, *GalleryPut, gallery.Gallery](KindGalleryPut, "gallery.put"),
		def[GalleryDelete, *GalleryDelete, noValue](KindGalleryDelete, "gallery.delete"),
	}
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
