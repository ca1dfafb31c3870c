package describe

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/gallery"
	"loggia/internal/printable"
)

// GalleryFeeds returns the feeds of the gallery with an ARM id. They serve it whatever its sharing profile says.
func GalleryFeeds(ctx context.Context, cl *client.Client, id string) ([]v1.Feed, error) {
	name, of, err := arm.ParseResourceID(id)
	if err != nil {
		return nil, nil // a shared gallery, or a server that has neither ids nor feeds
	}
	all, err := cl.Feeds(ctx)
	if errors.Is(err, gallery.ErrNotFound) { // a server without feeds
		return nil, nil
	}
	return slices.DeleteFunc(all.Value, func(f v1.Feed) bool {
		return !strings.EqualFold(f.Gallery, name) || !strings.EqualFold(f.Subscription, of.Subscription)
	}), err
}

func FeedLines(feeds []v1.Feed) (lines []string) {
	for _, f := range feeds {
		readers := "whoever has its secret"
		images := "all images"
		if f.Anonymous {
			readers = "anonymous: anyone who can reach a node"
		}
		if len(f.Images) > 0 {
			images = printable.Abridge(f.Images, maxListedNames)
		}
		lines = append(lines, fmt.Sprintf("%s (%s can read %s)", f.Name, readers, images))
	}
	return lines
}

// ShowGallery prints the detail view. JSON and YAML hold only the gallery itself.
func ShowGallery(ctx context.Context, ui *output.Printer, cl *client.Client, g v1.Gallery) error {
	t := GalleryDetails(g)
	if ui.PrintsTables() {
		feeds, err := GalleryFeeds(ctx, cl, g.ID)
		if err != nil {
			return err
		}
		t.Detail("Feeds", FeedLines(feeds)...)
	}
	return ui.Print(g, t)
}
