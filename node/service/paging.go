package service

import (
	"context"
	"iter"

	"loggia/api/resource"
	"loggia/gallery"
)

// VersionsAfter is Versions from a cursor on. Its cost depends only on the rows that the caller reads.
func (s *Galleries) VersionsAfter(_ context.Context, ref gallery.ImageRef, after *gallery.Version) (
	iter.Seq[*gallery.ImageVersion], func(*gallery.ImageVersion) resource.Version) {
	v := s.o.State.View()
	return v.VersionsOfImageAfter(ref, after), func(row *gallery.ImageVersion) resource.Version { return withStatus(v, row) }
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
