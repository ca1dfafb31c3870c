package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"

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
	Adopter  Adopter // optional
}

// Adopter completes an upload with data that the cluster's stores already have.
type Adopter interface {
	// Adopt takes a request without an id and a size. It returns false if the disk must be uploaded after all.
	Adopt(context.Context, v1.UploadRequest) (_ v1.Upload, adopted bool, _ error)
}

func (p Publisher) sendRemote(ctx context.Context, u upload) (v1.Upload, error) {
	request, _ := u.resumeRequest(false) // sendDisk warns if the id cannot be saved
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
	if adopter := u.source.Remote.Adopter; adopter != nil {
		if done, adopted, err := adopter.Adopt(ctx, u.request); adopted || err != nil {
			return done, err
		}
	}
	disk, err := u.source.Remote.Open(ctx)
	if err != nil {
		return v1.Upload{}, fmt.Errorf("%s: %w", u.name, err)
	}
	defer disk.Close()
	u.source.Disk = localimage.Disk{Disk: disk}
	if distant, ok := disk.(interface{ ConcurrentReads() int }); ok {
		u.reads = distant.ConcurrentReads()
	}
	return p.sendDisk(ctx, u)
}

// probe opens an upload and abandons it at once, so that a lock or a quota refuses the version before the costly remote
// disk is opened. The upload has the size of 1 sector unless the disk's size is known.
func (p Publisher) probe(ctx context.Context, request v1.UploadRequest) error {
	request.ID = uuid.NewString()
	request.Size = cmp.Or(request.Size, diskformat.SectorSize)
	request.Base = []string{}
	if _, err := p.Client.OpenUpload(ctx, request); err != nil {
		return err
	}
	return p.Client.AbandonUpload(ctx, request.ID)
}
