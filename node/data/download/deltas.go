package download

import (
	"context"
	"errors"
	"slices"

	"loggia/api/audit"
	"loggia/api/chunks"
	"loggia/api/peer"
	"loggia/api/resource"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/admission"
	"loggia/node/data/deltas"
	"loggia/transfer/chunk"
	"loggia/transfer/serve"
)

// maxBaseCandidates limits the versions that one request checks for being a usable base.
const maxBaseCandidates = 8

// sendPeerDeltas sends chunks to another node, as deltas where possible. local is nil while the disk is still being
// replicated here: then from passes on the deltas that this node has received.
func (r *Reader) sendPeerDeltas(ctx context.Context, to gallery.RegionName, disk *gallery.Disk, base *peer.Base, local *replica,
	from serve.Holding, want []chunk.ID, sendFrames func([]chunk.ID) error, w serve.FrameWriter) error {
	if base == nil || !r.o.Deltas.Enabled() {
		return sendFrames(want)
	}
	request := deltas.Request{
		Pair:       deltas.Pair{Disk: disk, Base: r.o.State.View().Disk(base.Disk)},
		Want:       want,
		Spans:      base.Spans,
		Holding:    from,
		SendFrames: sendFrames,
		Admission:  admission.Request{Owner: admission.Owner{Tenant: "region " + string(to)}},
	}
	if request.Base == nil {
		return sendFrames(want)
	}
	// Deltas are plaintext, so a region without the data key sends only its encrypted frames.
	if _, err := r.o.Repos.DataKey(ctx, disk.Domain); err != nil {
		return sendFrames(want)
	}
	if local != nil {
		if old, err := r.openComplete(ctx, request.Base, r.onlyInDownStores(disk)); err == nil {
			defer old.release()
			request.View, request.BaseView = local.view.View, old.view.View
		}
	}
	_, err := r.o.Deltas.Send(ctx, request, w)
	return err
}

// sendClientDeltas sends chunks to a client, as deltas where possible. The chunks are known to be in their spans.
func (s *replicaSet) sendClientDeltas(ctx context.Context, d chunks.Version, asks []chunks.Ask, want []chunk.ID, o serve.Options,
	w serve.FrameWriter) error {
	r := s.reader
	sendFrames := func(ids []chunk.ID) error { return s.sendFrames(ctx, ids, o, w) }
	if d.Seed == nil || !r.o.Deltas.Enabled() {
		return sendFrames(want)
	}

	base := s.openBase(ctx, d)
	if base == nil {
		return sendFrames(want)
	}
	defer base.release()
	local, err := r.openComplete(ctx, s.disk, r.onlyInDownStores(s.disk))
	if err != nil {
		return sendFrames(want)
	}
	defer local.release()

	spans := make([]int64, 0, len(want))
	for _, ask := range asks { // want is their ids in the same order, without repetitions
		for _, id := range ask.IDs {
			if len(spans) < len(want) && want[len(spans)] == id {
				spans = append(spans, ask.Span)
			}
		}
	}

	request := deltas.Request{
		Pair:       deltas.Pair{Disk: s.disk, Base: base.disk},
		Want:       want,
		Spans:      spans,
		Seed:       *d.Seed,
		Holding:    local.view.View,
		View:       local.view.View,
		Admission:  admission.RequestFor(ctx, 1),
		Buffers:    r.deltaSlots,
		SendFrames: sendFrames,
	}
	if !base.storeDown {
		request.BaseView = base.view.View
	}
	sent, err := r.o.Deltas.Send(ctx, request, w)
	r.countRead(local.row, sent, 0)
	return err
}

// openBase opens the disk that a client's seed most likely is, or returns nil. That is the disk with the seed's root in
// another version of the image, or else the same disk of the preceding version. Only versions that the client may read
// count, because a delta reveals the ids of its base chunks and something of their content. A base that is only in
// stores that are down may have no view, because cached deltas need none.
func (s *replicaSet) openBase(ctx context.Context, d chunks.Version) *replica {
	type candidate struct {
		version gallery.Version
		disk    *gallery.Disk
	}

	var exact, earlier []candidate
	v := s.reader.o.State.View()
	passed := false
	for _, sibling := range slices.Backward(v.Versions(s.version.Ref.ImageRef)) {
		for _, attached := range sibling.Disks {
			switch disk := v.Disk(attached.Disk); {
			case disk == nil || disk.Domain != s.disk.Domain || disk.Root == s.disk.Root:
			case disk.Root == *d.Seed:
				exact = append(exact, candidate{sibling.Ref.Version, disk})
			case passed && attached.LUN == d.LUN:
				earlier = append(earlier, candidate{sibling.Ref.Version, disk})
			}
		}
		passed = passed || sibling.Ref == s.version.Ref
	}

	candidates := append(exact, earlier...)
	for _, c := range candidates[:min(len(candidates), maxBaseCandidates)] {
		if !s.reader.mayRead(ctx, v, d.Gallery, d.Image, c.version.String()) {
			continue
		}
		base, err := s.reader.openComplete(ctx, c.disk, s.reader.onlyInDownStores(s.disk))
		if err == nil {
			return base
		}
		if errors.Is(err, gallery.ErrUnavailable) && s.reader.onlyInDownStores(c.disk) {
			return &replica{reader: s.reader, disk: c.disk, storeDown: true}
		}
	}
	return nil
}

// mayRead reports whether the caller of a download could also download another version by the same route.
func (r *Reader) mayRead(ctx context.Context, v *state.View, g, i, number string) bool {
	ctx = audit.Detached(ctx)
	if _, err := r.o.Versions.Find(ctx, v, g, i, number, r.o.Region); err != nil {
		return false
	}
	_, shared := gallery.ParseSharedName(g) // Find has checked the sharing
	return shared && resource.IsSharedRoute(ctx) || r.o.Rights.Read(ctx, g, i, number) == nil
}
