package service

import (
	"context"
	"iter"
	"math/rand/v2"
	"time"

	"github.com/google/uuid"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

func snapshot(v *state.View, row *gallery.Snapshot) resource.Snapshot {
	out := resource.Snapshot{Snapshot: *row}
	if d := v.Disk(row.Disk); d != nil {
		out.Content = *d
	}
	return out
}

func (s *Snapshots) Snapshot(_ context.Context, ref gallery.SnapshotRef) (resource.Snapshot, error) {
	v := s.o.State.View()
	row := v.Snapshot(ref)
	if row == nil {
		return resource.Snapshot{}, notFound("get snapshot", ref.String())
	}
	return snapshot(v, row), nil
}

// UpdateSnapshot creates or changes a snapshot. Its location defaults to the region where its disk was uploaded.
func (s *Snapshots) UpdateSnapshot(ctx context.Context, ref gallery.SnapshotRef, w resource.Write,
	change resource.Change[gallery.Snapshot]) (resource.Snapshot, error) {
	sub, err := s.directory.Subscription(ctx, ref.Subscription)
	if err != nil {
		return resource.Snapshot{}, err
	}

	row, err := update(ctx, s.core, target[gallery.Snapshot]{
		subscription: ref.Subscription,
		name:         ref.String(),
		blank:        gallery.Snapshot{Ref: ref, Tenant: sub.Tenant, UniqueID: uuid.NewString()},
		load:         func(v *state.View) *gallery.Snapshot { return v.Snapshot(ref) },
		meta:         func(row *gallery.Snapshot) (uint64, gallery.RegionName) { return row.ETag, row.Location },
		command: func(v *state.View, row, old *gallery.Snapshot, unchanged command.Precondition) (command.Command, error) {
			if old != nil && old.Disk != "" {
				row.Import = nil // the state machine maintains the import of a pending disk
			}
			if err := s.sources.admitImport(ctx, ref.Subscription, row.Import); err != nil {
				return nil, err
			}
			if row.Disk != "" && (old == nil || old.Disk != row.Disk) {
				if err := s.sources.admitDisk(ctx, w, row.Disk, "disk"); err != nil {
					return nil, err
				}
			}
			err := setLocation(ctx, &row.Location, snapshot(v, row).Content.Origin)
			put := &command.SnapshotPut{Snapshot: *row, If: unchanged}
			put.Snapshot.Access = nil // the state machine keeps the grants, which can be large
			return put, err
		},
	}, w, change)
	if err != nil {
		return resource.Snapshot{}, err
	}

	return snapshot(s.o.State.View(), &row), nil
}

func (s *Snapshots) DeleteSnapshot(ctx context.Context, ref gallery.SnapshotRef, w resource.Write) error {
	_, err := s.submit(ctx, w, &command.SnapshotDelete{Ref: ref, If: precondition(w)})
	return err
}

// GrantAccess creates a SAS URL for the snapshot's disk and returns its path.
func (s *Snapshots) GrantAccess(ctx context.Context, ref gallery.SnapshotRef, life time.Duration, w resource.Write) (string, error) {
	return s.grantAccess(ctx, &command.SnapshotGrant{Ref: ref, Life: life}, w)
}

func (s *Snapshots) grantAccess(ctx context.Context, c *command.SnapshotGrant, w resource.Write) (string, error) {
	if row := s.o.State.View().Snapshot(c.Ref); row != nil { // checked again for every download
		if err := gallery.ExportPolicyOf(row.Wire).Check(); err != nil {
			return "", err
		}
		if err := s.o.State.View().ExportWithheld(row); err != nil {
			return "", err
		}
	}
	if v := s.o.State.View(); v.Cluster().Version >= feature.CreatorLogins {
		creator, err := s.creatorOf(ctx, v)
		if err != nil {
			return "", err
		}
		c.Creator = creator
	}
	c.Access = gallery.AccessID(uuid.NewString())
	row, err := commit[gallery.Snapshot](ctx, s.core, w, c)
	if err != nil {
		return "", err
	}
	// The grant is the last one. After a repeated request, it has the id of the first run.
	return s.o.Signer.Sign(row.Ref, row.Access[len(row.Access)-1]), nil
}

// RevokeAccess revokes all SAS URLs of the snapshot.
func (s *Snapshots) RevokeAccess(ctx context.Context, ref gallery.SnapshotRef, w resource.Write) error {
	_, err := s.submit(ctx, w, &command.SnapshotRevoke{Ref: ref})
	return err
}

// GrantWriteAccess creates a SAS URL for uploading a managed disk and returns its path.
func (s *Snapshots) GrantWriteAccess(ctx context.Context, ref gallery.SnapshotRef, life time.Duration, w resource.Write) (string, error) {
	v := s.o.State.View()
	row, err := found(v.Snapshot(ref), "grant access", ref.String())
	if err != nil {
		return "", err
	}
	var nodes []gallery.NodeID
	for _, store := range v.Stores(row.Location) {
		for _, id := range store.Nodes {
			if store.Class == gallery.ClassStandard && !store.Draining && s.o.Cluster.Reaches(id) {
				nodes = append(nodes, id)
			}
		}
	}
	if len(nodes) == 0 {
		return "", errorf(gallery.ErrUnavailable, "no running node serves a standard store in region %q; try again later", row.Location)
	}
	return s.grantAccess(ctx, &command.SnapshotGrant{Ref: ref, Life: life, WriteTo: nodes[rand.IntN(len(nodes))]}, w)
}

// SnapshotsAfter lists the snapshots of after's subscription and kind that follow it, by group and name.
func (s *Snapshots) SnapshotsAfter(_ context.Context, after gallery.SnapshotRef) iter.Seq[resource.Snapshot] {
	v := s.o.State.View()
	return func(yield func(resource.Snapshot) bool) {
		for row := range v.SnapshotsAfter(after) {
			if row.Ref.Kind == after.Kind && !yield(snapshot(v, row)) {
				return
			}
		}
	}
}
