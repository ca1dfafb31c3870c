package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/transfer/chunk"
	"loggia/transfer/codec"
	"loggia/transfer/manifest"
	"loggia/transfer/publish"
	"loggia/transfer/serve/servetest"
	"loggia/transfer/wire"
)

const (
	galleryName = "g"
	batchBytes  = 2 << 20
)

// send passes the model to deliver as batches of an upload, and returns the root of its manifest. The batches go one at
// a time, because the order of the frames decides where packs end.
func (m model) send(ctx context.Context, deliver func(ctx context.Context, batch []byte) error) (root chunk.ID, err error) {
	g, ctx := errgroup.WithContext(ctx)
	batches := make(chan []byte, 1)
	g.Go(func() (err error) {
		defer close(batches)
		root, err = m.encode(ctx, batches)
		return err
	})
	g.Go(func() error {
		for batch := range batches {
			if err := deliver(ctx, batch); err != nil {
				return err
			}
		}
		return nil
	})
	err = g.Wait()
	return root, err
}

func (m model) encode(ctx context.Context, batches chan<- []byte) (chunk.ID, error) {
	discard := func(context.Context, chunk.ID, []byte) error { return nil }
	tree, err := manifest.NewBuilder(chunk.DefaultParams(), m.size(), discard)
	if err != nil {
		return chunk.ID{}, err
	}
	encoder, err := codec.NewEncoder(1, frameBytes)
	if err != nil {
		return chunk.ID{}, err
	}
	defer encoder.Close()

	spans := &spanWriter{model: m, compressor: encoder}
	for span := int64(0); span < m.spans; {
		batch := bytes.NewBuffer(make([]byte, 0, batchBytes+batchBytes/4))
		w := wire.NewWriter(batch)
		for ; span < m.spans && batch.Len() < batchBytes; span++ {
			ref, err := spans.write(w, span)
			if err != nil {
				return chunk.ID{}, err
			}
			if err := tree.AddRef(ref); err != nil {
				return chunk.ID{}, err
			}
		}
		if err := w.End(); err != nil {
			return chunk.ID{}, err
		}
		select {
		case batches <- batch.Bytes():
		case <-ctx.Done():
			return chunk.ID{}, ctx.Err()
		}
	}
	root, err := tree.Finish(ctx)
	return root.ID(), err
}

// version is a published disk. Its model is empty if the disk has real bytes.
type version struct {
	image, name string
	model
}

func (v version) String() string { return strings.Join([]string{galleryName, v.image, v.name}, "/") }

// newVersion names the next version of an image, creates the image if needed, and chooses a new seed.
func (s *site) newVersion(ctx context.Context, image string, spans int64) (version, error) {
	seed := s.seeds.Add(1)
	definition := v1.Image{Gallery: galleryName, Name: image, OSType: "Linux", OSState: "Generalized",
		HyperVGeneration: "V2", Architecture: "x64", Publisher: "p", Offer: "o", SKU: image}
	_, err := s.clients[otherRegion].PutImage(ctx, definition, client.Precondition{})
	return version{image: image, name: fmt.Sprint("1.0.", seed), model: model{seed: seed, spans: spans}}, err
}

// newImage returns a name for an image that has no earlier version.
func (s *site) newImage() string { return fmt.Sprint("image-", s.seeds.Add(1)) }

// publishNew publishes a new model in a region.
func (s *site) publishNew(ctx context.Context, region, image string, spans int64) (version, error) {
	v, err := s.newVersion(ctx, image, spans)
	if err != nil {
		return v, err
	}
	return v, s.publish(ctx, region, v)
}

func (s *site) publish(ctx context.Context, region string, v version, bases ...string) error {
	id, root, err := s.upload(ctx, region, v.model, bases...)
	if err != nil {
		return fmt.Errorf("upload %s: %w", v, err)
	}
	done, err := s.clients[region].CommitUpload(ctx, id, v1.UploadCommit{Root: root.String()})
	if err != nil {
		return fmt.Errorf("commit %s: %w", v, err)
	}
	if region == measuredRegion && len(bases) == 0 {
		s.spans.Add(v.spans)
	}
	return s.createVersion(ctx, region, v, done.Disk)
}

// upload sends a model, and leaves the upload open.
func (s *site) upload(ctx context.Context, region string, m model, bases ...string) (id string, root chunk.ID, err error) {
	api := s.clients[region]
	request := v1.UploadRequest{ID: uuid.NewString(), Size: m.size(), Base: append([]string{}, bases...)}
	if _, err := api.OpenUpload(ctx, request); err != nil {
		return "", root, err
	}
	if _, err := api.ResumeUpload(ctx, request); err != nil {
		return "", root, err
	}
	root, err = m.send(ctx, func(ctx context.Context, batch []byte) error {
		return api.Remote(request.ID).Send(ctx, 0, batch)
	})
	return request.ID, root, err
}

// publishRandom publishes a disk of real, random bytes.
func (s *site) publishRandom(ctx context.Context, region, image string, size int) (version, error) {
	v, err := s.newVersion(ctx, image, 0)
	if err != nil {
		return v, err
	}
	disk := servetest.Solid(rand.New(rand.NewPCG(uint64(v.seed), 1)), size)
	request := func(context.Context, bool) (v1.UploadRequest, error) {
		return v1.UploadRequest{ID: uuid.NewString(), Size: disk.Size(), Base: []string{}}, nil
	}
	done, _, err := s.clients[region].PublishDisk(ctx, request, disk, publish.Options{Pool: s.pool, Workers: 1, TempDir: s.dir}, nil)
	if err != nil {
		return v, err
	}
	return v, s.createVersion(ctx, region, v, done.Disk)
}

func (s *site) createVersion(ctx context.Context, region string, v version, disk string) error {
	_, err := s.clients[region].PutVersion(ctx, v1.Version{
		Gallery:       galleryName,
		Image:         v.image,
		Name:          v.name,
		Disks:         []v1.Disk{{LUN: gallery.LUNOS, Disk: disk}},
		TargetRegions: []v1.TargetRegion{{Name: region}},
	}, client.Precondition{})
	return err
}

// replicate copies a version from the other region to the measured one.
func (s *site) replicate(ctx context.Context, v version) error {
	change := v1.VersionPatch{TargetRegions: &[]v1.TargetRegion{{Name: otherRegion}, {Name: measuredRegion}}}
	if _, err := s.clients[otherRegion].PatchVersion(ctx, galleryName, v.image, v.name, change, client.Precondition{}); err != nil {
		return err
	}
	if _, err := s.cluster.Completed(ctx, otherRegion, v.String(), []string{measuredRegion}, nil); err != nil {
		return err
	}
	s.spans.Add(v.spans)
	return nil
}
