package command

import "loggia/gallery"

func imageDefs() []Def {
	return []Def{
		def[ImagePut, *ImagePut, gallery.Image](KindImagePut, "image.put"),
		def[ImageDelete, *ImageDelete, noValue](KindImageDelete, "image.delete"),
	}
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
