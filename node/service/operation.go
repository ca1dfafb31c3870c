package service

import (
	"context"
	"slices"

	"loggia/api/resource"
	"loggia/fsm/state"
	"loggia/gallery"
)

// Operation returns an operation of the subscription with its progress.
func (s *Resources) Operation(_ context.Context, sub gallery.SubscriptionID, id gallery.OperationID) (resource.Operation, error) {
	v := s.o.State.View()
	row := v.Operation(id)
	if row == nil || row.Subscription != sub {
		return resource.Operation{}, notFound("get operation", string(id))
	}
	out := resource.Operation{Operation: *row}
	if out.Message == state.LegacyDataTimeoutMessage {
		out.Message = state.DataTimeoutMessage
	}
	if row.Status != gallery.OperationInProgress || row.Version == nil {
		return out, nil
	}
	version := v.Version(*row.Version)
	if version == nil {
		return out, nil
	}
	out.Regions = v.VersionStatus(version)
	out.Note = waiting(version, out.Regions)
	return out, nil
}

// waiting says what an operation waits for.
func waiting(v *gallery.ImageVersion, regions []gallery.RegionStatus) string {
	if len(v.Imports) > 0 {
		return "downloading from the source"
	}
	text := ""
	for _, r := range regions {
		if r.State != gallery.ReplicaCompleted {
			if text != "" {
				text += ", "
			}
			text += string(r.Region)
			if slices.ContainsFunc(r.Replicas, func(x gallery.Replica) bool { return x.Paused != nil }) {
				text += " (paused)"
			}
		}
	}
	if text == "" {
		return ""
	}
	return "waiting for " + text
}
