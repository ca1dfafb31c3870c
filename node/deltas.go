package node

import (
	"cmp"
	"context"

	"loggia/api/audit"
	"loggia/api/peer"
	"loggia/api/resource"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/auth/access"
	"loggia/node/config"
	"loggia/node/data/deltas"
	"loggia/transfer/chunk"
	"loggia/transfer/wire"
)

func (r *regional) newDeltas() (*deltas.Engine, error) {
	o := cmp.Or(r.n.config.Deltas, config.Defaults().Deltas)
	engine, err := deltas.New(deltas.Options{Mode: o.Mode, CacheBytes: int64(o.Cache), TempDir: r.n.dir.Temp(), Log: r.log("deltas")})
	if err != nil {
		return nil, err
	}
	r.n.life.onStop("deltas", func(context.Context) error { return engine.Close() })
	r.n.metrics.MustRegister(engine.Collectors()...)
	return engine, nil
}

// Deltas implements peer.Service.
func (p *peerService) Deltas(ctx context.Context, to gallery.NodeID, disk gallery.DiskID, base peer.Base, want []chunk.ID, w *wire.Writer) error {
	var region gallery.RegionName
	if n := p.n.machine.View().Node(to); n != nil {
		region = n.Region
	}
	return p.reader.DiskDeltas(ctx, region, disk, base, want, w)
}

// mayRead returns the check whether the caller of a download could also download another version by the same route.
func (r *regional) mayRead(rights access.Rights) func(ctx context.Context, v *state.View, g, i, number string) bool {
	return func(ctx context.Context, v *state.View, g, i, number string) bool {
		ctx = audit.Detached(ctx)
		if _, err := r.services.Galleries.Find(ctx, v, g, i, number, r.n.id.Region); err != nil {
			return false
		}
		_, shared := gallery.ParseSharedName(g) // Find has checked the sharing
		return shared && resource.IsSharedRoute(ctx) || rights.Read(ctx, g, i, number) == nil
	}
}
