package service

import (
	"context"
	"math/rand/v2"
	"time"

	"loggia/api/resource"
	"loggia/fsm/command"
	"loggia/gallery"
)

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
			if store.Class == gallery.ClassStandard && !store.Draining && s.o.Cluster.Alive(id) != "dead" {
				nodes = append(nodes, id)
			}
		}
	}
	if len(nodes) == 0 {
		return "", errorf(gallery.ErrUnavailable, "no running node serves a standard store in region %q; try again later", row.Location)
	}
	return s.grantAccess(ctx, &command.SnapshotGrant{Ref: ref, Life: life, WriteTo: nodes[rand.IntN(len(nodes))]}, w)
}
