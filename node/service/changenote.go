package service

import (
	"context"
	"maps"
	"reflect"
	"strings"

	"loggia/api/audit"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
)

// withChangeNote tells the activity log whether a write creates or edits its resource, since Azure has one operation
// name for both. v is the state from which the command was built.
func withChangeNote(ctx context.Context, v *state.View, c command.Command) context.Context {
	switch c := c.(type) {
	case *command.GalleryPut:
		return audit.WithNote(ctx, createOrEdit(c.If))
	case *command.ImagePut:
		return audit.WithNote(ctx, createOrEdit(c.If))
	case *command.SnapshotPut:
		return audit.WithNote(ctx, createOrEdit(c.If))
	case *command.VersionPut:
		if !c.Restore { // apply notes a restore
			return audit.WithNote(ctx, versionChange(&c.Version, v.Version(c.Version.Ref)))
		}
	}
	return ctx
}

func createOrEdit(condition command.Precondition) string {
	if condition.Absent {
		return "create"
	}
	return "edit"
}

// versionChange names the settings that differ, but not their values: tags can hold secrets.
func versionChange(row, old *gallery.ImageVersion) string {
	switch {
	case old == nil && len(row.Imports) > 0:
		return "publish by import"
	case old == nil:
		return "publish"
	}
	var changed []string
	add := func(name string, differs bool) {
		if differs {
			changed = append(changed, name)
		}
	}
	after, before := row.Publishing, old.Publishing
	add("regions", !reflect.DeepEqual(after.TargetRegions, before.TargetRegions) || after.ReplicaCount != before.ReplicaCount)
	add("exclude from latest", after.ExcludeFromLatest && !before.ExcludeFromLatest)
	add("include in latest", !after.ExcludeFromLatest && before.ExcludeFromLatest)
	add("end of life", !after.EndOfLife.Equal(before.EndOfLife))
	add("priority", after.Priority != before.Priority)
	add("safety profile", row.Safety != old.Safety)
	add("tags", !maps.Equal(row.Tags, old.Tags))
	return strings.TrimSuffix("edit: "+strings.Join(changed, ", "), ": ")
}
