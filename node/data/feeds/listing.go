package feeds

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"

	"loggia/api/feed"
	"loggia/gallery"
)

var (
	repositoryName = regexp.MustCompile(`^[a-z0-9]+((\.|_|__|-+)[a-z0-9]+)*$`) // from the OCI distribution specification
	separators     = regexp.MustCompile(`[._-]{2,}`)
)

// imageName returns the lower-case name of an image. If OCI does not allow it, as with "a._b", each run of separators
// becomes a dash, and a hash of the name keeps the result unique.
func imageName(name gallery.ImageName) string {
	lower := string(name.Fold())
	if repositoryName.MatchString(lower) {
		return lower
	}
	sum := sha256.Sum256([]byte(lower))
	return fmt.Sprintf("%s-%x", separators.ReplaceAllString(lower, "-"), sum[:4])
}

func errorf(kind gallery.Kind, format string, args ...any) error {
	return &gallery.Error{Kind: kind, Message: fmt.Sprintf(format, args...)}
}

// find returns the image definition with a name, or else the first whose name is mapped to it.
func (f *view) find(name string) *gallery.Image {
	image := f.state.Image(gallery.ImageRef{GalleryRef: f.row.Gallery, Image: gallery.ImageName(name)})
	if image != nil && image.Ref.Kind == gallery.ArtifactImage { // "@NAME" is the key of an application
		return image
	}
	for _, image := range f.state.Images(f.row.Gallery) {
		if imageName(image.Ref.Image) == name {
			return image
		}
	}
	return nil
}

// Images implements feed.Feed.
func (f *view) Images() (images []feed.Image) {
	for _, definition := range f.state.Images(f.row.Gallery) {
		if !f.readable(definition) || f.find(imageName(definition.Ref.Image)) != definition {
			continue
		}
		if image := f.list(definition); len(image.Versions) > 0 {
			images = append(images, image)
		}
	}
	slices.SortFunc(images, func(a, b feed.Image) int { return cmp.Compare(a.Name, b.Name) })
	return images
}

// Image implements feed.Feed.
func (f *view) Image(name string) (feed.Image, error) {
	definition := f.find(name)
	selection := f.selection(f.row)
	// An anonymous feed does not reveal an image that has only encrypted versions.
	if definition == nil || !f.readable(definition) ||
		selection.Anonymous() && !slices.ContainsFunc(f.state.Versions(definition.Ref), selection.Offers) {
		return feed.Image{}, errorf(gallery.ErrNotFound, "the feed has no image %.100q", name)
	}
	return f.list(definition), nil
}

func (f *view) list(definition *gallery.Image) feed.Image {
	image := feed.Image{Name: imageName(definition.Ref.Image), Definition: definition, Aliases: map[string]feed.Version{}}
	for _, row := range f.state.Versions(definition.Ref) {
		if version, err := f.resolve(definition.Ref, gallery.Selector{Number: &row.Ref.Version}); err == nil {
			image.Versions = append(image.Versions, version)
		}
	}
	aliases := []string{feed.Latest}
	for _, channel := range f.state.Channels(definition.Ref) {
		aliases = append(aliases, string(channel.Name))
	}
	for _, alias := range aliases {
		if version, err := f.Resolve(image, alias); err == nil {
			image.Aliases[alias] = version
		}
	}
	return image
}

// Resolve implements feed.Feed.
func (f *view) Resolve(image feed.Image, text string) (feed.Version, error) {
	selector, err := gallery.ParseSelector(text)
	if err != nil {
		return feed.Version{}, errorf(gallery.ErrNotFound, "%.80q is not a version number, latest or a channel", text)
	}
	return f.resolve(image.Definition.Ref, selector)
}

func (f *view) resolve(image gallery.ImageRef, selector gallery.Selector) (feed.Version, error) {
	row, err := f.state.ResolveInFeed(f.selection(f.row), image, selector, f.catalog.o.Region)
	if err != nil {
		return feed.Version{}, err
	}
	return feed.Version{
		Ref:       row.Ref,
		Created:   row.Created,
		EndOfLife: row.Publishing.EndOfLife,
		Digests:   f.state.FeedDigests(row.Ref),
	}, nil
}
