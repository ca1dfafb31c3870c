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
func (n *Node) newMirrors(finder mirror.Finder, mirrors *service.Mirrors, who *access.Access) (mirror.Checker, mirror.Publisher) {
	asCreator := func(use func(context.Context, *gallery.Mirror) error) func(context.Context, *gallery.Mirror) error {
		return func(ctx context.Context, m *gallery.Mirror) error {
			creator, err := who.MirrorCreator(m)
			if err != nil {
				return err
			}
			return use(authn.With(ctx, creator), m)
		}
	}
	checker := mirror.Checker{Finder: finder, Self: n.id.Node, Watched: n.machine.Watched, Reports: n.proposer, Now: n.clock.Now,
		Authorize: asCreator(func(ctx context.Context, m *gallery.Mirror) error { return mirrors.MayImport(ctx, m.Image) })}
	return checker, mirror.Publisher{Watched: n.machine.Watched, Reports: n.proposer, Import: asCreator(mirrors.Import)}
}
