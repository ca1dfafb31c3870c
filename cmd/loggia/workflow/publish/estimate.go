package publish

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/manifest"
	transfer "loggia/transfer/publish"
)

// Estimate chunks and compresses the sources as Publish would, and sends nothing.
func (p Publisher) Estimate(ctx context.Context, r Request) (v1.Estimate, error) {
	v := r.Version
	have, err := ifExists(p.Client.Version(ctx, v.Gallery, v.Image, v.Name, ""))
	if err == nil && have != nil {
		err = r.checkExisting(*have)
	}
	if err != nil {
		return v1.Estimate{}, err
	}
	if have != nil && !FailedImport(*have) {
		if err := p.checkSameDisks(ctx, *have, r); err != nil {
			return v1.Estimate{}, err
		}
		if err := p.CheckNotLeft(ctx, Result{Version: *have}); err != nil {
			return v1.Estimate{}, err
		}
		return p.EstimateUpdate(ctx, *have, v1.VersionPatch{})
	}

	found, err := p.lookUp(ctx, r)
	if err != nil {
		return v1.Estimate{}, err
	}
	pl, err := p.complete(ctx, r, found)
	if err != nil {
		return v1.Estimate{}, err
	}
	v = pl.version
	if err := p.review(ctx, r, pl); err != nil {
		return v1.Estimate{}, err
	}
	if have != nil {
		if err := p.checkReplaceable(ctx, *have); err != nil {
			return v1.Estimate{}, err
		}
	}

	request := v1.EstimateRequest{
		Location:      v.Location,
		EncryptionSet: v.EncryptionSet,
		Sample:        sampleOf(ctx, nil, r.Sources...),
		VersionPatch:  v1.VersionPatch{TargetRegions: &v.TargetRegions, Priority: &v.Priority, Tags: &v.Tags},
	}
	missing := func(known baseData, _ int64) (bytes int64, err error) {
		for _, s := range r.Sources {
			result, err := transfer.Run(ctx, discardingRemote{known.chunks}, s.Disk, p.transferOptions())
			if err != nil {
				return 0, fmt.Errorf("%s: %w", s.Path, err)
			}
			bytes += result.SentStored
		}
		return bytes, nil
	}
	return refineEstimate(ctx, p.Client, v, request, r.Bases, missing)
}

// EstimateUpdate estimates the transfers that applying patch to an existing version would cause. It compares manifests
// to find the chunks that each region lacks, and assumes that they compress as well as the whole version.
func (p Publisher) EstimateUpdate(ctx context.Context, v v1.Version, patch v1.VersionPatch) (v1.Estimate, error) {
	cl := p.Client
	return refineEstimate(ctx, cl, v, v1.EstimateRequest{VersionPatch: patch}, nil, func(known baseData, whole int64) (int64, error) {
		var total, missing float64
		err := cl.Spans(ctx, v, known.hasLeaf, func(span manifest.SpanRef, chunks []chunk.Ref) error {
			total += float64(span.Bytes)
			for _, ref := range chunks {
				if _, present, err := known.chunks.Get(ref.ID); err != nil {
					return err
				} else if !present {
					missing += float64(ref.Length)
				}
			}
			return nil
		})
		return int64(math.Round(float64(whole) * missing / max(total, 1))), err
	})
}

// baseData is what the base versions of a region hold. Most of their leaves are the same, and each is read once.
type baseData struct {
	chunks *idset.Set
	leaves map[chunk.ID]bool
}

func (b baseData) hasLeaf(span manifest.SpanRef) bool { return b.leaves[span.ID] }

func (b baseData) add(span manifest.SpanRef, chunks []chunk.Ref) error {
	for _, ref := range chunks {
		if err := b.chunks.Add(ref.ID, 0); err != nil {
			return err
		}
	}
	b.leaves[span.ID] = true
	return nil
}

// missingFunc returns the compressed bytes that a region with the known chunks lacks. whole is the server's upper bound.
type missingFunc func(known baseData, whole int64) (int64, error)

// refineEstimate improves the server's estimate in 3 steps. It requests the base versions that each region has,
// measures with missing how many bytes each region lacks, and requests the transfer times for those sizes. uploadBases
// is the value of --base.
func refineEstimate(ctx context.Context, cl *client.Client, v v1.Version, request v1.EstimateRequest, uploadBases []string,
	missing missingFunc) (v1.Estimate, error) {
	estimate, err := cl.Estimate(ctx, v.Gallery, v.Image, v.Name, request)
	if err != nil {
		return estimate, err
	}
	request.Bytes = map[string]int64{}
	measured := map[string]int64{} // most regions have the same bases
	for _, r := range estimate.Regions {
		if len(v.Disks) > 0 && r.Bytes == 0 {
			continue
		}
		if r.Upload && uploadBases != nil {
			r.Bases = uploadBases
		}
		key := fmt.Sprint(r.Bases, r.Bytes)
		bytes, done := measured[key]
		if !done {
			if bytes, err = measureRegion(ctx, cl, r, missing); errors.Is(err, gallery.ErrNotFound) {
				continue // the connected region lacks the manifest, so the upper bound stays
			} else if err != nil {
				return estimate, err
			}
		}
		measured[key] = bytes
		request.Bytes[r.Region] = bytes
	}
	return cl.Estimate(ctx, v.Gallery, v.Image, v.Name, request)
}

func measureRegion(ctx context.Context, cl *client.Client, r v1.RegionEstimate, missing missingFunc) (int64, error) {
	known := baseData{chunks: idset.New("", 0), leaves: map[chunk.ID]bool{}}
	defer known.chunks.Close()
	for _, name := range r.Bases {
		n := strings.Split(name, "/")
		if len(n) != 3 {
			return 0, fmt.Errorf("base %q: must be GALLERY/IMAGE/VERSION", name)
		}
		base, err := cl.Version(ctx, n[0], n[1], n[2], "")
		if err == nil {
			err = cl.Spans(ctx, base, known.hasLeaf, known.add)
		}
		// A missing or revoked base only raises the estimate.
		if err != nil && !errors.Is(err, gallery.ErrNotFound) && !errors.Is(err, gallery.ErrRevoked) {
			return 0, err
		}
	}
	return missing(known, r.Bytes)
}

// discardingRemote is an upload that has the known chunks and discards the others.
type discardingRemote struct{ known *idset.Set }

func (r discardingRemote) Known(_ context.Context, fn func(chunk.ID) error) error {
	return r.known.Each(fn)
}

func (discardingRemote) Spans(context.Context, func(manifest.SpanRef) error) error { return nil }

func (discardingRemote) Send(context.Context, int, []byte) error { return nil }
