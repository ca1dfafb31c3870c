package feeds

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"

	"loggia/api/feed"
	"loggia/fsm/state"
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

// find returns the definition with a name, or else the first whose name is mapped to it.
func (f *view) find(name string) *gallery.Image {
	if image := f.state.Image(gallery.ImageRef{GalleryRef: f.row.Gallery, Image: gallery.ImageName(name)}); image != nil {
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
	if definition == nil || !f.readable(definition) {
		return feed.Image{}, errorf(gallery.ErrNotFound, "the feed has no image %.100q", name)
	}
	return f.list(definition), nil
}

func (f *view) list(definition *gallery.Image) feed.Image {
	image := feed.Image{Name: imageName(definition.Ref.Image), Definition: definition, Aliases: map[string]feed.Version{}}
	for _, row := range f.state.Versions(definition.Ref) {
		if version, err := f.listed(row); err == nil {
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

// listed returns a version, or why this region does not list it.
func (f *view) listed(row *gallery.ImageVersion) (feed.Version, error) {
	region, digests := f.catalog.o.Region, f.state.FeedDigests(row.Ref)
	switch {
	case !f.state.InFeed(f.row, row):
		return feed.Version{}, errorf(gallery.ErrNotFound, "no such version")
	case !slices.Contains(f.state.ServingRegions(row), region):
		return feed.Version{}, errorf(gallery.ErrNotFound, "version %s is not available in %s", row.Ref.Version, region)
	case !digests.Complete():
		return feed.Version{}, errorf(gallery.ErrUnavailable,
			"the digests of version %s are not computed yet; try again shortly, or see loggia feed show", row.Ref.Version)
	}
	return feed.Version{Ref: row.Ref, Created: row.Created, EndOfLife: row.Publishing.EndOfLife, Digests: digests}, nil
}

// Resolve implements feed.Feed. An alias whose version is not listed stays on the version that it would name without it.
func (f *view) Resolve(image feed.Image, text string) (feed.Version, error) {
	selector, err := gallery.ParseSelector(text)
	if err != nil {
		return feed.Version{}, errorf(gallery.ErrNotFound, "%.80q is not a version number, latest or a channel", text)
	}
	audience := state.Owner
	if f.row.Anonymous() {
		audience = state.Consumer
	}
	row, err := f.state.Resolve(image.Definition.Ref, selector, f.catalog.o.Region, audience)
	if err != nil {
		return feed.Version{}, err
	}
	version, err := f.listed(row)
	if err == nil || selector.Number != nil {
		return version, err
	}
	for _, row := range f.candidates(image.Definition.Ref, selector) {
		if earlier, err := f.listed(row); err == nil {
			return earlier, nil
		}
	}
	return version, err
}

// candidates returns the versions that an alias can name in this region, in order of preference.
func (f *view) candidates(image gallery.ImageRef, alias gallery.Selector) (rows []*gallery.ImageVersion) {
	region := f.catalog.o.Region
	if alias.Channel == "" {
		rows = slices.DeleteFunc(f.state.Versions(image), func(row *gallery.ImageVersion) bool {
			return row.Publishing.ExcludedFromLatest(region)
		})
		slices.Reverse(rows)
		return rows
	}
	for _, entry := range f.state.Channel(image, alias.Channel).Stack(region) {
		if row := f.state.Version(gallery.VersionRef{ImageRef: image, Version: entry.Version}); row != nil {
			rows = append(rows, row)
		}
	}
	return rows
}
