package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"time"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/transfer/buffer"
	"loggia/transfer/chunk"
	"loggia/transfer/idset"
	"loggia/transfer/manifest"
	"loggia/transfer/publish"
)

const (
	dryRunHelp   = "show the bytes and time for each region under the current bandwidth limits, and change nothing"
	dryRunNotice = "dry run: nothing is changed"
)

// dryRunPublish chunks and compresses the disks as a publish would, and sends nothing.
func (c publishCommands) dryRunPublish(ctx context.Context, cl *client.Client, v v1.Version, sources []source, o publishOptions) error {
	if _, err := cl.Version(ctx, v.Gallery, v.Image, v.Name, ""); err == nil {
		if _, err := alreadyPublished(ctx, cl, v, sources); err != nil {
			return err
		}
		return c.dryRunUpdate(ctx, cl, []string{v.Gallery, v.Image, v.Name}, v1.VersionPatch{})
	} else if !errors.Is(err, gallery.ErrNotFound) {
		return err
	}
	if err := resolveBases(ctx, cl, o.base); err != nil {
		return err
	}
	request := v1.EstimateRequest{Location: v.Location, EncryptionSet: o.encryptionSet,
		VersionPatch: v1.VersionPatch{TargetRegions: &v.TargetRegions, Priority: &v.Priority, Tags: &v.Tags}}
	estimate, err := refineEstimate(ctx, cl, v, request, o.base, func(known *idset.Set, _ int64) (bytes int64, err error) {
		for _, s := range sources {
			result, err := publish.Run(ctx, discardingRemote{known}, s.disk,
				publish.Options{Pool: buffer.New(clientBuffers), TempDir: os.TempDir()})
			if err != nil {
				return 0, fmt.Errorf("%s: %w", s.path, err)
			}
			bytes += result.SentStored
		}
		return bytes, nil
	})
	if err != nil {
		return err
	}
	return c.printEstimate(estimate)
}

// dryRunUpdate compares manifests, and assumes that the missing chunks compress like the whole version.
func (c publishCommands) dryRunUpdate(ctx context.Context, cl *client.Client, n []string, patch v1.VersionPatch) error {
	v, err := cl.Version(ctx, n[0], n[1], n[2], "")
	if err != nil {
		return err
	}
	estimate, err := refineEstimate(ctx, cl, v, v1.EstimateRequest{VersionPatch: patch}, nil, func(known *idset.Set, whole int64) (int64, error) {
		var total, missing float64
		err := cl.Chunks(ctx, v, func(ref chunk.Ref) error {
			_, present, err := known.Get(ref.ID)
			if total += float64(ref.Length); !present {
				missing += float64(ref.Length)
			}
			return err
		})
		return int64(math.Round(float64(whole) * missing / max(total, 1))), err
	})
	if err != nil {
		return err
	}
	removed := func(r v1.RegionEstimate) bool { return r.Replicas == 0 }
	if !patch.AllowRemoval && !v.AllowDeletionOfReplicas && slices.ContainsFunc(estimate.Regions, removed) {
		fmt.Fprintln(c.err, "warning: removing a region with completed replicas needs --allow-removal")
	}
	return c.printEstimate(estimate)
}

// missingFunc returns the compressed bytes that a region with the known chunks lacks. whole is the server's upper bound.
type missingFunc func(known *idset.Set, whole int64) (int64, error)

// refineEstimate asks which versions each region has, measures what it lacks, and asks for the times.
// uploadBases is the value of --base.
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
		measured[key], request.Bytes[r.Region] = bytes, bytes
	}
	return cl.Estimate(ctx, v.Gallery, v.Image, v.Name, request)
}

func measureRegion(ctx context.Context, cl *client.Client, r v1.RegionEstimate, missing missingFunc) (int64, error) {
	known := idset.New("", 0)
	defer known.Close()
	for _, name := range r.Bases {
		n, err := names(name, 3)
		if err != nil {
			return 0, fmt.Errorf("--base: %w", err)
		}
		base, err := cl.Version(ctx, n[0], n[1], n[2], "")
		if err == nil {
			err = cl.Chunks(ctx, base, func(ref chunk.Ref) error { return known.Add(ref.ID, 0) })
		}
		if err != nil && !errors.Is(err, gallery.ErrNotFound) { // without a base, the estimate is only higher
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

func (c publishCommands) printEstimate(estimate v1.Estimate) error {
	fmt.Fprintln(c.err, dryRunNotice)
	t := table{head: []string{"REGION", "REPLICAS", "TO SEND", "TIME"}}
	for _, r := range estimate.Regions {
		bytes, duration := size(r.Bytes), "no limit set"
		switch {
		case r.Bytes == 0:
			duration = "-"
		case r.Upload:
			duration = "upload, not limited"
		case r.Seconds != nil:
			duration = (time.Duration(math.Ceil(*r.Seconds)) * time.Second).String()
		}
		if r.UpperBound {
			bytes = "at most " + bytes
		}
		t.add(r.Region, fmt.Sprintf("%d -> %d", r.ReplicasBefore, r.Replicas), bytes, duration)
	}
	return c.print(estimate, t)
}
