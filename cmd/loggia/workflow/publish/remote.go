package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"

	"github.com/google/uuid"

	"loggia/agent/localimage"
	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/diskformat"
	"loggia/gallery"
)

// copyAPIVersion is an ARM api-version that accepts shared and community versions as sources.
const copyAPIVersion = "2024-03-03"

// Import creates a version whose disk a node downloads. If the version already exists as an import, the request is sent
// again, which retries an import that has failed.
func (p Publisher) Import(ctx context.Context, r Request, from v1.Import) (_ v1.Version, err error) {
	var made parents
	defer func() { p.undoIfInvalid(ctx, &made, err) }()
	v, _, err := p.prepare(ctx, r, &made)
	if errors.Is(err, errVersionExists) {
		old, failed := p.Client.Version(ctx, v.Gallery, v.Image, v.Name, "")
		if err := checkNotRevoked(old); err != nil {
			return v, err
		}
		if failed != nil || len(old.Imports) == 0 {
			return v, errors.Join(err, failed)
		}
		if v.EncryptionSet != "" && v.EncryptionSet != old.EncryptionSet {
			return v, versionExists(v, "already exists without this --encryption-set")
		}
		v = old
	} else if err != nil {
		return v, err
	}
	v.Imports = []v1.Import{from}
	return p.Client.PutVersion(ctx, v, client.Precondition{})
}

// Copy creates a version from the one with the ARM id sourceID. A missing definition is created with the settings of
// like, the source's definition. If like is empty, because the caller may not read it, the definition must exist.
func (p Publisher) Copy(ctx context.Context, r Request, sourceID string, like v1.Image) (v v1.Version, err error) {
	cl := p.Client
	if like.OSType == "" {
		if like, err = cl.Image(ctx, r.Version.Gallery, r.Version.Image); err != nil {
			return v, err
		}
	}
	r.Definition = v1.Image{
		OSType:           like.OSType,
		OSState:          like.OSState,
		HyperVGeneration: like.HyperVGeneration,
		Architecture:     like.Architecture,
		Features:         featuresOf(like, path.Base(sourceID)),
	}
	var made parents
	defer func() { p.undoIfInvalid(ctx, &made, err) }()
	v, upload, err := p.prepare(ctx, r, &made)
	if err != nil {
		return v, err
	}

	type object = map[string]any
	type target struct {
		v1.TargetRegion
		Encryption object `json:"encryption,omitempty"`
	}
	regions := make([]target, len(v.TargetRegions))
	for i, t := range v.TargetRegions {
		regions[i].TargetRegion = t
		if v.EncryptionSet != "" { // data disks use the set of the OS disk
			regions[i].Encryption = object{"osDiskImage": object{"diskEncryptionSetId": v.EncryptionSet}}
		}
	}

	body := object{"location": v.Location, "tags": v.Tags, "properties": object{
		"publishingProfile": object{"targetRegions": regions, "excludeFromLatest": v.ExcludeFromLatest},
		"storageProfile":    object{"source": object{"id": sourceID}},
	}}

	if _, err := cl.ARM(ctx, client.ARMRequest{
		Method:     http.MethodPut,
		Path:       upload.Target,
		APIVersion: copyAPIVersion,
		Body:       body,
		If:         client.Precondition{OnlyNew: true},
	}, nil); err != nil {
		return v, err
	}
	return cl.Version(ctx, v.Gallery, v.Image, v.Name, "")
}

// featuresOf returns the features of an image that apply to one of its versions. Hosts need them to boot a copy of that
// version, whatever number the copy gets.
func featuresOf(image v1.Image, version string) (features []v1.Feature) {
	number, notNumber := gallery.ParseVersion(version) // it may be latest
	for _, f := range image.Features {
		first, always := gallery.ParseVersion(f.StartsAtVersion)
		if always != nil || notNumber != nil || number.Compare(first) >= 0 {
			features = append(features, v1.Feature{Name: f.Name, Value: f.Value})
		}
	}
	return features
}

// Mirror sets the mirror of an image. It creates a missing image and gallery as a publish would.
func (p Publisher) Mirror(ctx context.Context, gallery, image string, s v1.MirrorSettings) (m v1.Mirror, err error) {
	definition := Request{Version: v1.Version{Gallery: gallery, Image: image}}.definition()
	if err := checkDefinition(definition); err != nil {
		return m, err
	}
	var made parents
	defer func() { p.undoIfInvalid(ctx, &made, err) }()
	if _, missing := p.Client.Image(ctx, gallery, image); missing != nil {
		if _, err := p.completeDefinition(ctx, definition, s.Location, true, &made); err != nil {
			return m, err
		}
	}
	return p.Client.PutMirror(ctx, gallery, image, s)
}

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

func hasRemote(sources []Source) bool {
	return slices.ContainsFunc(sources, func(s Source) bool { return s.Remote != nil })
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
