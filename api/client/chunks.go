package client

import (
	"bytes"
	"context"
	"errors"
	"io"

	"loggia/api/v1"
	"loggia/internal/digest"
	"loggia/transfer/chunk"
	"loggia/transfer/manifest"
	"loggia/transfer/pull"
)

// Chunks calls fn for each chunk of a version's disks, repeats included. It reads only the manifests.
func (c *Client) Chunks(ctx context.Context, v v1.Version, fn func(chunk.Ref) error) error {
	for _, d := range v.Disks {
		root, err := digest.Parse(d.Root)
		if err == nil {
			err = c.Disk(v.Gallery, v.Image, v.Name, d.LUN).chunks(ctx, root, fn)
		}
		if err != nil {
			return err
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

func (d *Disk) chunks(ctx context.Context, id digest.Digest, fn func(chunk.Ref) error) error {
	d.uncounted = true
	stream, err := d.Tree(ctx)
	if err != nil {
		return err
	}
	defer stream.Close()
	root, err := manifest.Open(ctx, streamedNodes{stream}, id)
	if err != nil {
		return err
	}
	return manifest.Walk(ctx, streamedNodes{stream}, root, func(_ int64, leaf *manifest.Leaf) error {
		for _, e := range leaf.Entries {
			if e.Hole() {
				continue
			}
			if err := fn(chunk.Ref(e)); err != nil {
				return err
			}
		}
		return nil
	})
}

// streamedNodes is a manifest.Getter for one walk, which asks for nodes in the order of the stream.
type streamedNodes struct{ pull.NodeReader }

func (s streamedNodes) Node(context.Context, chunk.ID) ([]byte, error) {
	node, err := s.Next()
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return bytes.Clone(node), err
}
