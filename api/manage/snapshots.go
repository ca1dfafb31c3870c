package manage

import (
	"cmp"
	"context"
	"net/http"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
)

// SnapshotService is what the snapshot routes need.
type SnapshotService interface {
	Snapshot(context.Context, gallery.SnapshotRef) (resource.Snapshot, error)
	UpdateSnapshot(context.Context, gallery.SnapshotRef, resource.Write, resource.Change[gallery.Snapshot]) (resource.Snapshot, error)
}

// GetSnapshot serves GET /v1/groups/{group}/snapshots/{name}.
func (h *Handler) GetSnapshot(r *http.Request) (v1.Snapshot, error) {
	return get(r, snapshotRef, h.s.Snapshots.Snapshot, toSnapshot)
}

// PutSnapshot serves PUT /v1/groups/{group}/snapshots/{name}.
func (h *Handler) PutSnapshot(r *http.Request, in v1.Snapshot) (v1.Snapshot, error) {
	return update(r, snapshotRef, h.s.Snapshots.UpdateSnapshot, with(replaceSnapshot, in), toSnapshot)
}

func snapshotRef(r *http.Request) (ref gallery.SnapshotRef, err error) {
	ref.Subscription = resource.ScopeOf(r.Context()).Subscription
	if ref.Group, err = gallery.ParseGroupName(r.PathValue("group")); err == nil {
		ref.Name, err = gallery.ParseSnapshotName(r.PathValue("name"))
	}
	return ref, err
}

func toSnapshot(s resource.Snapshot) v1.Snapshot {
	reason := ""
	if s.Import != nil {
		reason = string(s.Import.Reason)
	}
	return v1.Snapshot{
		ResourceGroup: string(s.Ref.Group),
		Name:          string(s.Ref.Name),
		ID:            s.Scope(),
		Location:      string(s.Location),
		OSType:        s.OSType,
		Generation:    s.HyperVGeneration,
		Disk:          string(s.Disk),
		Size:          s.Size,
		State:         string(s.State),
		Reason:        reason,
		Tags:          s.Tags,
		Created:       s.Created,
		ETag:          etag(s.ETag),
	}
}

func replaceSnapshot(s *gallery.Snapshot, in v1.Snapshot) error {
	s.Location = cmp.Or(gallery.RegionName(in.Location), s.Location)
	s.HyperVGeneration = cmp.Or(generation(in.Generation), s.HyperVGeneration)
	s.Disk = cmp.Or(gallery.DiskID(in.Disk), s.Disk)
	s.OSType = osType(in.OSType)
	s.Tags = in.Tags
	return nil
}
