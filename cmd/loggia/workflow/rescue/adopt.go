package rescue

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/internal/backoff"
	"loggia/node/data/catalog"
)

// adoptionPause is the time between two polls of an adoption.
const adoptionPause = 250 * time.Millisecond

// storedDisk is a disk of a later version in the cluster's own stores. It implements publish.Adopter.
type storedDisk struct {
	*importer
	label string
	home  string
	disk  catalog.Disk
}

var _ publish.Adopter = storedDisk{}

// Adopt has the cluster use the disk's data where it is. If no store can supply it alone, Adopt warns, and the disk is
// uploaded from all stores that the operator has named.
func (s storedDisk) Adopt(ctx context.Context, upload v1.UploadRequest) (_ v1.Upload, adopted bool, _ error) {
	upload.ID = uuid.NewString()
	upload.Size = s.disk.Size
	upload.Location = s.home
	request := v1.AdoptDiskRequest{Upload: upload, Root: s.disk.Root.String()}
	if !s.disk.SHA256.IsZero() {
		request.SHA256 = s.disk.SHA256.String()
	}
	for _, id := range s.disk.Stores {
		request.Stores = append(request.Stores, string(id))
	}

	result, err := s.cl.AdoptDisk(ctx, request)
	for err == nil && result.Disk == "" {
		result, err = s.await(ctx, request, result.Waiting)
	}
	if err == nil || isFatal(err) || ctx.Err() != nil {
		return v1.Upload{ID: result.Upload, Disk: result.Disk, Root: request.Root}, err == nil, err
	}
	s.Observer.Warn(fmt.Sprintf("%s cannot be adopted in place, so it needs room for a copy: %v", s.label, err))
	return v1.Upload{}, false, nil
}

// await polls an adoption until it ends or waits for something else.
func (s storedDisk) await(ctx context.Context, request v1.AdoptDiskRequest, what string) (v1.DiskAdoption, error) {
	if s.Publisher.Waiting != nil {
		defer s.Publisher.Waiting(what)()
	}
	for {
		if err := backoff.Sleep(ctx, adoptionPause); err != nil {
			return v1.DiskAdoption{}, err
		}
		result, err := s.cl.AdoptDisk(ctx, request)
		if err != nil || result.Disk != "" || result.Waiting != what {
			return result, err
		}
	}
}
