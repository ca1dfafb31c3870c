package clusterlab

import (
	"context"

	"github.com/google/uuid"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/gallery"
	"loggia/transfer/serve/servetest"
)

// PublishModel enlarges a region's index with a version of an existing image. Its chunks are too small to be pulled.
func (c *Cluster) PublishModel(ctx context.Context, region string, version v1.Version, model servetest.Model) error {
	api, err := client.New(client.Options{Addresses: []string{c.Address(region)}, Token: c.Token(), CACert: c.CACert()})
	if err != nil {
		return err
	}
	defer api.Close()
	request := v1.UploadRequest{ID: uuid.NewString(), Size: model.Size(), Base: []string{}}
	if _, err := api.OpenUpload(ctx, request); err != nil {
		return err
	}
	if _, err := api.ResumeUpload(ctx, request); err != nil {
		return err
	}
	root, err := model.Send(ctx, func(batch []byte) error { return api.Remote(request.ID).Send(ctx, 0, batch) })
	if err != nil {
		return err
	}
	done, err := api.CommitUpload(ctx, request.ID, v1.UploadCommit{Root: root.String()})
	if err != nil {
		return err
	}
	version.Disks = []v1.Disk{{LUN: gallery.LUNOS, Disk: done.Disk}}
	version.TargetRegions = []v1.TargetRegion{{Name: region}}
	_, err = api.PutVersion(ctx, version, client.Precondition{})
	return err
}
