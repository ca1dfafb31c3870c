package gallery

import "strings"

// SharedKind tells directly shared galleries from community galleries.
type SharedKind string

// The kinds of shared galleries.
const (
	SharedDirect    SharedKind = "shared"
	SharedCommunity SharedKind = "community"
)

// SharedName is the name by which consumers know a gallery. It is case-insensitive.
type SharedName struct {
	Kind SharedKind
	Name string // the unique name or the public name
}

// ParseSharedName reads shared:NAME or community:NAME, which /v1 and the CLI accept in place of a gallery name.
func ParseSharedName(text string) (SharedName, bool) {
	kind, name, _ := strings.Cut(text, ":")
	n := SharedName{SharedKind(kind), name}
	return n, name != "" && (n.Kind == SharedDirect || n.Kind == SharedCommunity)
}

// String returns the form that ParseSharedName reads.
func (n SharedName) String() string { return string(n.Kind) + ":" + n.Name }

// SharedRef names a shared gallery, an image in it, or a version of that image.
type SharedRef struct {
	Gallery SharedName
	Image   string // empty for the gallery
	Version string // a number or "latest"; empty for the image
}

// ID returns Azure's unique id, such as /CommunityGalleries/NAME/Images/IMAGE/Versions/VERSION.
func (r SharedRef) ID() string {
	id := "/SharedGalleries/" + r.Gallery.Name
	if r.Gallery.Kind == SharedCommunity {
		id = "/CommunityGalleries/" + r.Gallery.Name
	}
	if r.Image != "" {
		id += "/Images/" + r.Image
	}
	if r.Version != "" {
		id += "/Versions/" + r.Version
	}
	return id
}

// UniqueName returns the name under which the gallery is shared directly.
func (g *Gallery) UniqueName() string {
	return string(g.Ref.Subscription) + "-" + strings.ToUpper(string(g.Ref.Gallery))
}

// SharedName returns the consumers' name for the gallery, and false if it is shared with nobody.
func (g *Gallery) SharedName() (SharedName, bool) {
	if g.Sharing.Mode == SharingCommunity {
		return SharedName{SharedCommunity, g.Sharing.PublicName}, g.Sharing.Public
	}
	return SharedName{SharedDirect, g.UniqueName()}, len(g.Sharing.Subscriptions)+len(g.Sharing.Tenants) > 0
}

// Latest reports whether the reference, used as a version, means the latest one.
func (r SharedRef) Latest() bool { return r.Version == "" || strings.EqualFold(r.Version, "latest") }
