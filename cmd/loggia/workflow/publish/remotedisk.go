package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"loggia/agent/localimage"
	v1 "loggia/api/v1"
	"loggia/diskformat"
	"loggia/gallery"
)

// remoteWorkers is how many parts of a remote disk are read at once. More would evict each other from its block cache.
const remoteWorkers = 4

// RemoteDisk is a disk that is costly to open and to read. Publish opens one at a time, and only if an earlier attempt
// has not uploaded it.
type RemoteDisk struct {
	Identity string // changes whenever the content does; an upload resumes only under the same one
	Open     func(context.Context) (diskformat.Disk, error)
}

func hasRemote(sources []Source) bool {
	return slices.ContainsFunc(sources, func(s Source) bool { return s.Remote != nil })
}

func (p Publisher) sendRemote(ctx context.Context, u upload) (v1.Upload, error) {
	request, err := u.resumeRequest(false)
	if err != nil {
		return v1.Upload{}, err
	}
	done, err := p.Client.Upload(ctx, request.ID)
	if err == nil && done.State == string(gallery.UploadCompleted) && done.Root != "" {
		return done, nil
	}
	if errors.Is(err, gallery.ErrNotFound) || err == nil && done.State != string(gallery.UploadOpen) {
		err = p.probe(ctx, request)
	}
	if err != nil {
		return v1.Upload{}, err
	}
	disk, err := u.source.Remote.Open(ctx)
	if err != nil {
		return v1.Upload{}, fmt.Errorf("%s: %w", u.name, err)
	}
	defer disk.Close()
	u.source.Disk = localimage.Disk{Disk: disk}
	return p.sendDisk(ctx, u)
}

// probe opens and abandons an upload of one sector, so that a lock or a quota refuses the version before a disk is opened.
func (p Publisher) probe(ctx context.Context, request v1.UploadRequest) error {
	request.ID, request.Size, request.Base = uuid.NewString(), diskformat.SectorSize, []string{}
	if _, err := p.Client.OpenUpload(ctx, request); err != nil {
		return err
	}
	return p.Client.AbandonUpload(ctx, request.ID)
}
