package client

import (
	"context"

	"loggia/api/v1"
	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/pull"
)

// Chunks calls fn for each chunk of a version's disks, repeats included. It reads only the manifests.
func (c *Client) Chunks(ctx context.Context, v v1.Version, fn func(chunk.Ref) error) error {
	none := func(manifest.SpanRef) bool { return false }
	return c.Spans(ctx, v, none, func(_ manifest.SpanRef, chunks []chunk.Ref) error {
		for _, ref := range chunks {
			if err := fn(ref); err != nil {
				return err
			}
		}
		return nil
	})
}

// Spans calls fn for each span of a version's disks that has data, with its chunks, repeats included. If known returns true
// for a span, its leaf is not fetched, and fn gets no chunks.
func (c *Client) Spans(ctx context.Context, v v1.Version, known func(manifest.SpanRef) bool,
	fn func(manifest.SpanRef, []chunk.Ref) error) error {
	for _, d := range v.Disks {
		tree, err := c.Manifest(ctx, v, d)
		if err != nil {
			return err
		}
		tree.Skip = known
		for _, span := range tree.Spans {
			var chunks []chunk.Ref
			if !known(span) {
				leaf, err := manifest.ReadLeaf(ctx, tree, tree.Root, span)
				if err != nil {
					return err
				}
				chunks = leaf.Chunks()
			}
			if err := fn(span, chunks); err != nil {
				return err
			}
		}
	}
	return nil
}

// Manifest fetches the outline of a disk's manifest. The result fetches the leaves that are read. Neither counts as a download.
func (c *Client) Manifest(ctx context.Context, v v1.Version, d v1.Disk) (*pull.RemoteTree, error) {
	root, err := digest.Parse(d.Root)
	if err != nil {
		return nil, err
	}
	disk := c.Disk(v.Gallery, v.Image, v.Name, d.LUN)
	disk.uncounted = true
	return pull.OpenRemoteTree(ctx, disk, root, nil)
}
