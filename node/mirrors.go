package node

import (
	"context"

	"loggia/api/authn"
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
		Fetch: func(ctx context.Context, url string, limit int64) ([]byte, error) {
			return r.web.ReadAll(ctx, url, limit, n.dir.Temp())
		},
		Authorize: asCreator(func(ctx context.Context, m *gallery.Mirror) error { return mirrors.MayImport(ctx, m.Image) })}
	return checker, mirror.Publisher{Watched: n.m.Watched, Reports: n.reports, Import: asCreator(mirrors.Import)}
}
