package apply

import (
	"cmp"
	"context"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

// placeholderRegion stands for an omitted location while a file is validated.
const placeholderRegion = "region"

func gallerySettings(g v1.Gallery) *GallerySettings {
	return &GallerySettings{
		ResourceGroup:  groupInID(g.ID),
		Location:       g.Location,
		Description:    g.Description,
		Tags:           g.Tags,
		MaxStale:       time.Duration(g.MaxStale * float64(time.Second)),
		SoftDelete:     valueOf(g.SoftDelete),
		SoftDeleteDays: valueOf(g.SoftDeleteDays),
	}
}

func galleryRef(name string) gallery.GalleryRef {
	return gallery.GalleryRef{Subscription: placeholderID, Gallery: gallery.GalleryName(name)}
}

func (g *GallerySettings) normalize(at address) error {
	omitName(&g.ResourceGroup, gallery.DefaultGroup)
	omit(&g.SoftDeleteDays, gallery.DefaultSoftDeleteDays)
	g.MaxStale = g.MaxStale.Round(time.Millisecond)
	row := gallery.Gallery{
		Ref:           galleryRef(at.gallery),
		Tenant:        placeholderID,
		ResourceGroup: cmp.Or(g.ResourceGroup, gallery.DefaultGroup),
		Location:      placeholderRegion,
		Description:   g.Description,
		Tags:          g.Tags,
		MaxStale:      g.MaxStale,
		SoftDelete:    &gallery.SoftDeletePolicy{Days: g.SoftDeleteDays},
	}
	return row.Validate()
}

func (g *GallerySettings) check(_ context.Context, s *session, c *Change) error {
	if c.Action == Create {
		return s.checkGroup("resourceGroup", g.ResourceGroup)
	}
	old := c.old.(*GallerySettings)
	if g.SoftDelete && g.restorableDays() < old.restorableDays() {
		c.warnUnprotected("softDeleteDays", "deleted versions can be restored for only %d days", g.restorableDays())
	}
	if old.MaxStale > 0 && g.MaxStale == 0 {
		c.warnUnprotected("maxStale", "a partitioned region will serve its state, without later revocations, for any length of time")
	} else if old.MaxStale > 0 && g.MaxStale > old.MaxStale {
		c.warnUnprotected("maxStale", "a partitioned region will serve its state, without later revocations, for longer")
	}
	return nil
}

func (g *GallerySettings) restorableDays() int {
	if !g.SoftDelete {
		return 0
	}
	return cmp.Or(g.SoftDeleteDays, gallery.DefaultSoftDeleteDays)
}

func (*GallerySettings) get(ctx context.Context, s *session, at address) (stored, error) {
	g, err := s.Client.Gallery(ctx, at.gallery)
	if err != nil {
		return stored{}, ignoreNotFound(err)
	}
	return stored{settings: gallerySettings(g), etag: g.ETag}, nil
}

func (g *GallerySettings) put(ctx context.Context, s *session, c *Change, old stored) (err error) {
	cl := s.Client
	if c.Action == Create && g.ResourceGroup != "" {
		if cl, err = s.InGroup(g.ResourceGroup); err != nil {
			return err
		}
		defer cl.Close()
	}
	body := v1.Gallery{Name: c.gallery, Location: g.Location, Description: g.Description, Tags: g.Tags, MaxStale: g.MaxStale.Seconds()}
	if c.changes("softDelete") {
		body.SoftDelete = &g.SoftDelete
	}
	if c.changes("softDeleteDays") {
		body.SoftDeleteDays = &g.SoftDeleteDays
	}
	_, err = cl.PutGallery(ctx, body, old.unchanged())
	return err
}

func valueOf[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}
