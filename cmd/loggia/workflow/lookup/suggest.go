package lookup

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"

	"loggia/api/client"
	"loggia/gallery"
)

// Suggest returns an existing GALLERY or GALLERY/IMAGE that the user may have meant by a missing one, or "".
// image may be empty. An application is written with "@", which is a difference like any other.
func Suggest(ctx context.Context, cl *client.Client, galleryName, image string) string {
	if _, err := gallery.ParseGalleryName(galleryName); err != nil {
		return "" // a shared gallery, or not a name
	}
	_, err := cl.Gallery(ctx, galleryName)
	if errors.Is(err, gallery.ErrNotFound) {
		galleries, _ := cl.Galleries(ctx) // an error only means no suggestion
		var names []string
		for _, g := range galleries.Value {
			names = append(names, g.Name)
		}
		near := Nearest(galleryName, names)
		if near == "" || image == "" {
			return near
		}
		return near + "/" + image
	}
	if image == "" {
		return ""
	}
	if near := Nearest(image, Definitions(ctx, cl, galleryName)); near != "" {
		return galleryName + "/" + near
	}
	return ""
}

// Definitions lists the names of the images and applications of a gallery that the caller may list.
func Definitions(ctx context.Context, cl *client.Client, galleryName string) (names []string) {
	images, _ := cl.Images(ctx, galleryName)
	apps, _ := cl.Applications(ctx, galleryName)
	for _, d := range slices.Concat(images.Value, apps.Value) {
		names = append(names, d.Name)
	}
	return names
}

// Nearest returns the candidate of which name looks like a misspelling. It returns "" if there is none, or if name is
// a candidate itself. Names that differ only in digits, such as debian12 and debian13, are taken to differ on purpose.
func Nearest(name string, candidates []string) (nearest string) {
	name = strings.ToLower(name)
	best := min(2, (len(name)+1)/4) + 1
	for _, candidate := range candidates {
		folded := strings.ToLower(candidate)
		distance := levenshtein.ComputeDistance(name, folded)
		switch {
		case distance == 0:
			return ""
		case strings.TrimPrefix(name, "@") == strings.TrimPrefix(folded, "@"):
			distance = 0
		case withoutDigits(name) == withoutDigits(folded):
			continue
		case distance == 2 && sameLetters(name, folded): // swapped letters are one mistake
			distance = 1
		}
		if distance < best {
			nearest = candidate
			best = distance
		}
	}
	return nearest
}

func withoutDigits(name string) string {
	return strings.Join(strings.FieldsFunc(name, func(r rune) bool { return '0' <= r && r <= '9' }), "")
}

func sameLetters(a, b string) bool {
	return slices.Equal(slices.Sorted(slices.Values([]byte(a))), slices.Sorted(slices.Values([]byte(b))))
}
