package consoleview

import (
	"context"
	"slices"
	"strings"

	"loggia/api/console"
	"loggia/api/resource"
	"loggia/gallery"
)

// SharedVersions lists the versions of a shared or community image, highest first.
func (s Views) SharedVersions(ctx context.Context, q console.Query) (page console.Page[console.SharedVersion], err error) {
	name, ok := gallery.ParseSharedName(q.Gallery)
	if !ok {
		return page, notFound(q.Gallery)
	}
	versions, err := s.Sharing.SharedVersions(ctx, gallery.SharedRef{Gallery: name, Image: q.Image}, resource.SharedQuery{})
	versions = slices.DeleteFunc(versions, func(v resource.SharedVersion) bool {
		texts := []string{v.Ref.Version}
		for _, alias := range v.Aliases {
			texts = append(texts, alias.Selector.String())
		}
		return !matches(q.Search, nil, texts...)
	})
	slices.Reverse(versions)
	return paged(versions, q.Page, sharedVersionRow), err
}

func sharedVersionRow(v resource.SharedVersion) console.SharedVersion {
	row := console.SharedVersion{
		Name:        v.Ref.Version,
		Published:   v.Published,
		EndOfLife:   v.EndOfLife,
		Excluded:    v.ExcludeFromLatest,
		Regions:     len(v.Regions),
		RegionNames: v.Regions[:min(len(v.Regions), console.MaxCells)],
	}
	for _, disk := range v.Disks {
		row.Size += disk.Size
	}
	for _, alias := range v.Aliases {
		row.Aliases = append(row.Aliases, console.Alias{Name: alias.Selector.String(), Version: row.Name, Regions: len(alias.Regions)})
	}
	return row
}

// sharedImages lists the images that the caller can read only as a consumer. A gallery that is unshared meanwhile is left out.
func (s Views) sharedImages(ctx context.Context, r *reader, kind gallery.SharedKind) (out []resource.SharedImage) {
	galleries, _ := s.Sharing.SharedGalleries(ctx, kind, resource.SharedQuery{}) // only a region can be refused
	for _, g := range galleries {
		if own := r.view.SharedGallery(g.Name); own != nil && !r.readsGallery(own) {
			images, _ := s.Sharing.SharedImages(ctx, gallery.SharedRef{Gallery: g.Name}, resource.SharedQuery{})
			out = append(out, images...)
		}
	}
	return out
}

// displayPath joins names as the console shows them: a shared gallery has neither its kind nor its subscription id.
func displayPath(names []string) string {
	shared, ok := gallery.ParseSharedName(names[0])
	if !ok {
		return strings.Join(names, "/")
	}
	if shared.Kind == gallery.SharedDirect {
		parts := strings.SplitN(shared.Name, "-", 6) // a UUID has 5 parts
		shared.Name = parts[len(parts)-1]
	}
	return strings.Join(append([]string{shared.Name}, names[1:]...), "/")
}
