package gallery

import (
	"fmt"
	"strings"
)

// GalleryRef names a gallery. Compare refs only after Fold.
type GalleryRef struct {
	Subscription SubscriptionID `cbor:"1,keyasint"`
	Gallery      GalleryName    `cbor:"2,keyasint"`
}

// ImageRef names an image definition, or another artifact of a gallery. Compare refs only after Fold.
type ImageRef struct {
	GalleryRef
	Image ImageName    `cbor:"3,keyasint"`
	Kind  ArtifactKind `cbor:"5,keyasint,omitempty" since:"2"` // key 4 is used by VersionRef
}

// VersionRef names an image version. Compare refs only after Fold.
type VersionRef struct {
	ImageRef
	Version Version `cbor:"4,keyasint"`
}

// Fold returns the ref in lowercase, for keys and comparisons.
func (r GalleryRef) Fold() GalleryRef { return GalleryRef{r.Subscription, r.Gallery.Fold()} }

// Fold returns the ref in lowercase, for keys and comparisons.
func (r ImageRef) Fold() ImageRef { return ImageRef{r.GalleryRef.Fold(), r.Image.Fold(), r.Kind} }

// Fold returns the ref in lowercase, for keys and comparisons.
func (r VersionRef) Fold() VersionRef { return VersionRef{r.ImageRef.Fold(), r.Version} }

// String returns the gallery's name.
func (r GalleryRef) String() string { return string(r.Gallery) }

// applicationMark prefixes application names, so that they cannot collide with image names.
const applicationMark = "@"

// String returns gallery/image, or gallery/@application.
func (r ImageRef) String() string {
	if r.Kind == ArtifactApplication {
		return string(r.Gallery) + "/" + applicationMark + string(r.Image)
	}
	return string(r.Gallery) + "/" + string(r.Image)
}

// String returns gallery/image/version.
func (r VersionRef) String() string { return r.ImageRef.String() + "/" + r.Version.String() }

// ParseImageRef reads gallery/image, or gallery/@application, in one subscription.
func ParseImageRef(sub SubscriptionID, s string) (ImageRef, error) {
	g, i, ok := strings.Cut(s, "/")
	if !ok {
		return ImageRef{}, invalid("image", "gallery/image, got %q", s)
	}
	kind := ArtifactImage
	parse := ParseImageName
	if name, application := strings.CutPrefix(i, applicationMark); application {
		i = name
		kind = ArtifactApplication
		parse = ParseApplicationName
	}
	gn, err := ParseGalleryName(g)
	if err != nil {
		return ImageRef{}, fmt.Errorf("gallery in %q: %w", s, err)
	}
	in, err := parse(i)
	if err != nil {
		return ImageRef{}, fmt.Errorf("image in %q: %w", s, err)
	}
	return ImageRef{GalleryRef{sub, gn}, in, kind}, nil
}

// ParseVersionRef parses gallery/image/version in one subscription. Callers must handle `latest` themselves.
func ParseVersionRef(sub SubscriptionID, s string) (VersionRef, error) {
	i := strings.LastIndexByte(s, '/')
	if i < 0 {
		return VersionRef{}, invalid("version", "gallery/image/version, got %q", s)
	}
	image, err := ParseImageRef(sub, s[:i])
	if err != nil {
		return VersionRef{}, err
	}
	v, err := ParseVersion(s[i+1:])
	if err != nil {
		return VersionRef{}, fmt.Errorf("version in %q: %w", s, err)
	}
	return VersionRef{image, v}, nil
}

// The Scope methods return canonical ARM ids, which role assignments and operations use to name resources.

// Scope returns the id of a subscription.
func (s SubscriptionID) Scope() string { return "/subscriptions/" + string(s) }

// Scope returns the id of a resource group.
func (r GroupRef) Scope() string {
	return r.Subscription.Scope() + "/resourceGroups/" + string(r.Group)
}

const computeProvider = "/providers/Microsoft.Compute"

// Scope returns the gallery's id.
func (g *Gallery) Scope() string { return galleryScope(g.Ref, g.ResourceGroup) }

func galleryScope(r GalleryRef, group string) string {
	return GroupRef{r.Subscription, GroupName(group)}.Scope() + computeProvider + "/galleries/" + string(r.Gallery)
}

// Scope returns the definition's id.
func (i *Image) Scope() string { return imageScope(i.Ref, i.ResourceGroup) }

func imageScope(r ImageRef, group string) string {
	kind := "/images/"
	if r.Kind == ArtifactApplication {
		kind = "/applications/"
	}
	return galleryScope(r.GalleryRef, group) + kind + string(r.Image)
}

// Scope returns the version's id.
func (v *ImageVersion) Scope() string {
	return imageScope(v.Ref.ImageRef, v.ResourceGroup) + "/versions/" + v.Ref.Version.String()
}

// Scope returns the snapshot's id.
func (s *Snapshot) Scope() string {
	return s.Ref.Scope()
}
