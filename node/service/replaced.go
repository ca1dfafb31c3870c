package service

import (
	"context"

	"loggia/gallery"
	"loggia/internal/feature"
)

// SourceReplaced reports whether source, the disk that a version's source has now, differs from the version's disk.
// It is false while the cluster version is too low to record a warning.
func (s *Galleries) SourceReplaced(_ context.Context, version *gallery.ImageVersion, lun int, source gallery.DiskID) bool {
	v := s.o.State.View()
	now := v.Disk(source)
	if now == nil || v.Cluster().Version < feature.OperationWarnings {
		return false
	}
	for _, d := range version.Disks {
		own := v.Disk(d.Disk)
		if d.LUN != lun || own == nil {
			continue
		}
		if own.Domain != now.Domain { // a copy into another domain need not keep the digest
			return own.Root != now.Root && now.Created.After(version.Created)
		}
		return own.Root != now.Root
	}
	return len(version.Imports) == 0
}
