package download

import (
	"context"
	"errors"
	"strings"
	"time"

	"loggia/api/authn"
	"loggia/api/chunks"
	v1 "loggia/api/v1"
	"loggia/node/data/stores"
	"loggia/transfer/chunk"
	"loggia/transfer/serve"
	"loggia/transfer/wire"
)

// presignedURLLifetime is long enough to read a few hundred MiB over a slow link, and far shorter than the GC grace
// period.
const presignedURLLifetime = 5 * time.Minute

// Presign implements chunks.Disks. A range covers only frames whose chunks are all in the requested spans, and so in
// the disk that the client may read. No URL exposes the chunks of other disks in the same pack.
func (r *Reader) Presign(ctx context.Context, d chunks.Version, asks []chunks.Ask) (v1.Links, error) {
	local, err := r.open(ctx, d)
	if err != nil {
		return v1.Links{}, err
	}
	if caller, _ := authn.From(ctx); caller.Host != "" { // a presigned URL would outlive the host's credential
		return v1.Links{}, nil
	}

	ids, may, err := local.wanted(ctx, asks)
	if err != nil {
		return v1.Links{}, err
	}
	load := demand{chunks: len(ids), direct: true}
	if d.Hints.Trial {
		load.chunks = 1
	}

	var presigned v1.Links
	err = local.withReplica(ctx, load, func(ctx context.Context, chosen *replica) (err error) {
		// Clients never get a data key, so they read encrypted disks through the node.
		if chosen.view == nil || chosen.row.Domain.Encrypted() || !r.o.Stores.MayPresign(chosen.row.Store, true) {
			return nil
		}

		if presigned, err = presignRanges(ctx, chosen.view, ids, may); err != nil {
			return err
		}
		if all, _ := local.candidates(); onSeveralStores(all) {
			presigned.Store = string(chosen.row.Store)
		}
		if !d.Hints.Trial {
			for _, x := range presigned.Ranges {
				r.countRead(chosen.row, 0, x.Length)
			}
		}
		return nil
	})
	return presigned, damaged(err)
}

// presignRanges presigns the ranges that can be read directly. If the store cannot presign, the result is empty.
func presignRanges(ctx context.Context, view *stores.OpenView, ids []chunk.ID, may func(chunk.ID) bool) (v1.Links, error) {
	ranges, err := serve.Ranges(view.View, ids, may)
	if err != nil {
		return v1.Links{}, damaged(err)
	}
	out := v1.Links{Seconds: int(presignedURLLifetime / time.Second)}
	for _, x := range ranges {
		l, err := view.Presign(ctx, x.First, x.Length, presignedURLLifetime)
		if errors.Is(err, errors.ErrUnsupported) {
			return v1.Links{}, nil
		}
		if err != nil {
			return v1.Links{}, damaged(err)
		}
		out.Origin = l.Origin
		out.CA = string(l.CA)
		out.Insecure = strings.HasPrefix(l.Origin, "http://")
		out.Ranges = append(out.Ranges, v1.LinkRange{Path: l.Path, Offset: x.First.FrameOffset, Length: x.Length, Frames: frames(x.Frames)})
	}
	return out, nil
}

// sendPresigned writes presigned URLs for the chunks that a node of another region can read directly, and returns the
// other chunks. A node may read the whole domain.
func sendPresigned(ctx context.Context, view *stores.OpenView, want []chunk.ID, w *wire.Writer) ([]chunk.ID, error) {
	ranges, err := serve.Ranges(view.View, want, func(chunk.ID) bool { return true })
	if err != nil {
		return nil, damaged(err)
	}
	for i, x := range ranges {
		l, err := view.Presign(ctx, x.First, x.Length, presignedURLLifetime)
		if err != nil || !strings.HasPrefix(l.Origin, "https://") { // traffic between regions must be encrypted
			ranges = ranges[:i] // this node sends the remaining chunks itself
			break
		}
		if i == 0 {
			if err := w.Store(wire.Store{Origin: l.Origin, CA: string(l.CA), Life: presignedURLLifetime}); err != nil {
				return nil, err
			}
		}
		if err := w.Range(wire.Range{Path: l.Path, Offset: x.First.FrameOffset, Frames: x.Frames}); err != nil {
			return nil, err
		}
	}
	return serve.Beside(ranges, want), nil
}

func frames(in []wire.RangeFrame) []v1.LinkFrame {
	out := make([]v1.LinkFrame, 0, len(in))
	for _, f := range in {
		chunks := make([]v1.LinkChunk, 0, len(f.Refs))
		for _, ref := range f.Refs {
			chunks = append(chunks, v1.LinkChunk(ref))
		}
		out = append(out, v1.LinkFrame{Stored: f.Stored, Chunks: chunks})
	}
	return out
}
