package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
)

// galleryFeeds returns the feeds of the gallery with an ARM id. They serve it whatever its sharing profile says.
func galleryFeeds(ctx context.Context, cl *client.Client, id string) ([]v1.Feed, error) {
	name, of, err := parseResourceID(id)
	if err != nil {
		return nil, nil // a shared gallery, or a server that has neither ids nor feeds
	}
	all, err := cl.Feeds(ctx)
	if errors.Is(err, gallery.ErrNotFound) { // a server without feeds
		return nil, nil
	}
	return slices.DeleteFunc(all.Value, func(f v1.Feed) bool {
		return !strings.EqualFold(f.Gallery, name) || !strings.EqualFold(f.Subscription, of.subscription)
	}), err
}

func feedLines(feeds []v1.Feed) (lines []string) {
	for _, f := range feeds {
		readers, images := "whoever has its secret", "all images"
		if f.Anonymous {
			readers = "anonymous: anyone who can reach a node"
		}
		if len(f.Images) > 0 {
			images = abridge(f.Images, maxListedNames)
		}
		lines = append(lines, fmt.Sprintf("%s (%s can read %s)", f.Name, readers, images))
	}
	return lines
}

// permissionsText is the sharing mode, unless that would call a gallery private that anyone can read.
func permissionsText(mode gallery.SharingMode, feeds []v1.Feed) string {
	switch {
	case !slices.ContainsFunc(feeds, func(f v1.Feed) bool { return f.Anonymous }):
		return string(mode)
	case mode == gallery.SharingPrivate:
		return "Open to anyone through an anonymous feed"
	}
	return string(mode) + ", and open to anyone through an anonymous feed"
}

// showGallery prints the detail view. JSON and YAML hold only the gallery itself.
func (c *cli) showGallery(ctx context.Context, cl *client.Client, g v1.Gallery) error {
	t := galleryDetails(g)
	if c.printsTables() {
		feeds, err := galleryFeeds(ctx, cl, g.ID)
		if err != nil {
			return err
		}
		t.detail("Feeds", feedLines(feeds)...)
	}
	return c.print(g, t)
}
