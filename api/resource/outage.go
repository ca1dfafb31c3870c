package resource

import (
	"cmp"

	"loggia/api/v1"
	"loggia/gallery"
)

// Unavailable reports whether a replica of an observed status is complete, and counts as Failed only because its store
// or its key cannot be used now.
func Unavailable(r gallery.Replica) bool {
	switch r.Reason {
	case gallery.ReasonStoreUnavailable, gallery.ReasonStoreForbidden, gallery.ReasonKeyUnavailable:
		return r.State == gallery.ReplicaFailed && !r.Finished.IsZero()
	}
	return false
}

// Outage describes the unavailable replicas in a version's observed status, or returns nil if it has none.
func Outage(row *gallery.ImageVersion, regions []gallery.RegionStatus, revoked bool) *v1.Outage {
	var out v1.Outage
	for _, region := range regions {
		affected := false
		for _, r := range region.Replicas {
			if Unavailable(r) {
				affected = true
				out.Cause = cmp.Or(out.Cause, r.LastError)
			}
		}
		if affected {
			out.Regions = append(out.Regions, string(region.Region))
		}
		if region.Present && !revoked {
			out.ServedBy = append(out.ServedBy, string(region.Region))
		}
	}
	if len(out.Regions) == 0 {
		return nil
	}

	var afterwards []gallery.Replica
	for _, region := range regions {
		for _, r := range region.Replicas {
			if Unavailable(r) {
				r.State = gallery.ReplicaCompleted
			}
			afterwards = append(afterwards, r)
		}
	}
	out.StateOtherwise = string(row.Aggregated(row.Status(afterwards)))
	return &out
}
