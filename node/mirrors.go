package node

import (
	"context"

	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/node/auth/access"
	"loggia/node/controller/mirror"
	"loggia/node/service"
)

// newMirrors returns the two halves of mirroring. Both act with the current rights of a mirror's creator.
func (n *Node) newMirrors(r *regional, mirrors *service.Mirrors, who *access.Access) (mirror.Checker, mirror.Publisher) {
	asCreator := func(use func(context.Context, *gallery.Mirror) error) func(context.Context, *gallery.Mirror) error {
		return func(ctx context.Context, m *gallery.Mirror) error {
			creator, err := who.MirrorCreator(m)
			if err != nil {
				return err
			}
			return use(authn.With(ctx, creator), m)
		}
	}
	checker := mirror.Checker{Self: n.id.Node, Region: n.id.Region, Watched: n.m.Watched, Reports: n.reports, Now: n.clock.Now,
		State: n.m.View, Web: func() mirror.Web { return r.web.Client() },
		Authorize: asCreator(func(ctx context.Context, m *gallery.Mirror) error { return mirrors.MayImport(ctx, m.Image) })}
	mirrors.SetFinder(func(ctx context.Context, m *gallery.Mirror) (resource.MirrorPreview, error) {
		offer, err := checker.Find(ctx, m)
		return resource.MirrorPreview{CheckedIn: n.id.Region, File: offer.File, List: offer.List,
			Checksum: offer.Checksum, Signer: offer.Signer}, err
	})
	return checker, mirror.Publisher{Watched: n.m.Watched, Reports: n.reports, Import: asCreator(mirrors.Import)}
}
