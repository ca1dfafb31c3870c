// Package consoleview computes the searchable, paged lists of the web console from the cluster state.
package consoleview

import (
	"context"
	"slices"
	"strings"
	"time"

	"loggia/api/console"
	"loggia/api/manage"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/auth/access"
	"loggia/node/raftclient"
	"loggia/node/service"
	"loggia/node/status"
)

// Views implements console.Views.
type Views struct {
	State       raftclient.State
	Definitions *service.Galleries
	Sharing     *service.Sharing
	Hosts       *service.Hosts
	Reads       *service.Reads
	Roles       *service.Roles
	Access      *access.Access
	Board       *status.Board
}

// Barrier implements console.Views.
func (s Views) Barrier(ctx context.Context, consistency string) (time.Duration, bool, error) {
	return s.Reads.Barrier(ctx, consistency)
}

// Issuer implements console.Views.
func (s Views) Issuer(name string) *gallery.Issuer {
	for _, issuer := range s.State.View().Issuers() {
		if strings.EqualFold(issuer.Name, name) {
			return issuer
		}
	}
	return nil
}

// Galleries lists the galleries that the caller may read, or in which it may read a definition.
func (s Views) Galleries(ctx context.Context, q console.Query) (console.GalleryPage, error) {
	r := s.reader(ctx)
	var rows []console.Gallery
	for _, g := range r.view.Galleries(q.Subscription) {
		row := console.Gallery{Name: string(g.Ref.Gallery), Images: len(r.images(g))}
		var tags map[string]string
		if r.readsGallery(g) {
			row.Group = g.ResourceGroup
			row.Location = string(g.Location)
			row.Description = g.Description
			tags = g.Tags
			row.Sharing = string(sharingInEffect(g.Sharing))
			feeds := r.view.FeedsOfGallery(g.Ref)
			row.Feeds, row.Anonymous = len(feeds), slices.ContainsFunc(feeds, (*gallery.Feed).Anonymous)
		} else if row.Images == 0 {
			continue
		}
		if matches(q.Search, tags, row.Name, row.Group, row.Description) {
			rows = append(rows, row)
		}
	}
	return console.GalleryPage{Page: paged(rows, q.Page, same), Groups: r.groupsForGallery(q.Subscription)}, nil
}

// sharingInEffect calls a gallery private while its sharing mode gives nobody access.
func sharingInEffect(s gallery.Sharing) gallery.SharingMode {
	if !s.Public && len(s.Subscriptions)+len(s.Tenants) == 0 {
		return gallery.SharingPrivate
	}
	return s.Mode
}

// Images lists the image and application definitions of a gallery.
func (s Views) Images(ctx context.Context, q console.Query) (page console.Page[console.Image], err error) {
	r := s.reader(ctx)
	g, err := s.gallery(ctx, r, q)
	if err != nil {
		return page, err
	}
	images := slices.DeleteFunc(r.images(g), func(i *gallery.Image) bool {
		return !matches(q.Search, i.Tags, imageName(i.Ref), i.Description, i.Identifier.Publisher, i.Identifier.Offer, i.Identifier.SKU)
	})
	describe := s.Board.Describer(ctx, r.view)
	page = paged(images, q.Page, func(i *gallery.Image) console.Image {
		versions := r.versions(i)
		row := console.Image{Name: imageName(i.Ref), OSType: i.OSType, Summary: r.summary(i, versions)}
		if len(versions) > 0 {
			row.Newest = new(summarize(r.view, versions[0], describe(versions[0])))
		}
		return row
	})
	page.Scope = g.Scope()
	return page, nil
}

// Versions lists the versions of a definition, highest first.
func (s Views) Versions(ctx context.Context, q console.Query) (page console.VersionPage, err error) {
	r := s.reader(ctx)
	ref, err := gallery.ParseImageRef(q.Subscription, q.Gallery+"/"+q.Image)
	if err != nil {
		return page, err
	}
	image := r.view.Image(ref)
	if image == nil || !r.readsImage(image) {
		return page, notFound(ref.String())
	}
	if err := s.Reads.Fresh(ctx, ref.GalleryRef); err != nil {
		return page, err
	}

	versions := r.versions(image)
	page.Summary, page.Retention = r.summary(image, versions), resource.DescribeRetention(image.Retention)
	if mirror := r.view.Mirror(ref); mirror != nil {
		page.MirrorProblem = r.view.MirrorProblem(mirror, time.Now())
	}
	if len(versions) > 0 { // only if the caller may read at least one version
		if page.RetentionBlocked, err = s.Board.RetentionBlocked(ctx, r.view, image); err != nil {
			return page, err
		}
	}
	if r.readsChannels(image) && ref.Kind != gallery.ArtifactApplication {
		page.LastRollouts = r.lastRollouts(ref)
		if page.Rollouts, err = s.rollouts(ctx, r, ref.Subscription, ref.String()); err != nil {
			return page, err
		}
	}

	for _, c := range r.view.Channels(ref) {
		if r.allowed(ref.Subscription, definitionType(ref)+"/channels/write", gallery.ChannelScope(image.Scope(), c.Name)) {
			page.MovableChannels = append(page.MovableChannels, c.Name)
		}
	}

	for _, v := range versions {
		if v.Encrypted() {
			page.Encrypted++
		}
		if len(r.view.Signatures(v.Ref)) > 0 {
			page.Signed++
		}
	}

	page.Locks = r.locks(image, versions)

	versions = slices.DeleteFunc(versions, func(v *gallery.ImageVersion) bool {
		return q.Search != "" && !matches(q.Search, v.Tags, v.Ref.Version.String(), r.publisher(v))
	})
	describe := s.Board.Describer(ctx, r.view)
	aliases := r.view.Aliases(image.Ref, state.Owner)
	page.Page = paged(versions, q.Page, func(v *gallery.ImageVersion) console.Version {
		row := summarize(r.view, v, describe(v))
		row.Publisher = r.publisher(v)
		row.Locked = page.Locks != nil && len(r.view.Locks(v.Scope(), false)) > 0
		row.Tags, row.MoreTags = rowTags(v.Tags, q.Search)
		if all := aliases(v); len(all) > 0 && all[0].Selector == (gallery.Selector{}) {
			for i, cell := range row.Cells {
				row.Cells[i].Latest = slices.Contains(all[0].Regions, gallery.RegionName(cell.Region))
			}
		}
		return row
	})
	page.Scope = image.Scope()
	return page, nil
}

// Assignments lists the role assignments that concern a gallery.
func (s Views) Assignments(ctx context.Context, q console.Query) (page console.Page[v1.Assignment], err error) {
	g, err := s.gallery(ctx, s.reader(ctx), q)
	if err != nil {
		return page, err
	}
	rows, err := s.Roles.GalleryAssignments(ctx, g)
	return paged(rows, q.Page, manage.ShowAssignment), err
}

func (s Views) gallery(ctx context.Context, r *reader, q console.Query) (*gallery.Gallery, error) {
	g := r.view.Gallery(gallery.GalleryRef{Subscription: q.Subscription, Gallery: gallery.GalleryName(q.Gallery)})
	if g == nil || !r.readsGallery(g) && len(r.images(g)) == 0 {
		return nil, notFound(q.Gallery)
	}
	return g, s.Reads.Fresh(ctx, g.Ref)
}

func notFound(name string) error {
	return &gallery.Error{Kind: gallery.ErrNotFound, Resource: name, Message: "does not exist, or you have no role that can read it"}
}

// imageName is the name of a definition as /v1 writes it.
func imageName(ref gallery.ImageRef) string {
	_, name, _ := strings.Cut(ref.String(), "/")
	return name
}

func matches(search string, tags map[string]string, texts ...string) bool {
	if search == "" {
		return true
	}
	for key, value := range tags {
		texts = append(texts, key+"="+value)
	}
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(strings.ToLower(text), search) })
}

// paged returns one page of a list. It calls convert only for the rows on that page.
func paged[In, Out any](all []In, number int, convert func(In) Out) console.Page[Out] {
	return pagedBy(console.PageSize, all, number, convert)
}

func pagedBy[In, Out any](size int, all []In, number int, convert func(In) Out) console.Page[Out] {
	page := console.Page[Out]{Rows: []Out{}, Total: len(all), Pages: max(1, (len(all)+size-1)/size)}
	page.Page = min(max(number, 1), page.Pages)
	for _, row := range all[(page.Page-1)*size : min(len(all), page.Page*size)] {
		page.Rows = append(page.Rows, convert(row))
	}
	return page
}

func same[T any](row T) T { return row }
