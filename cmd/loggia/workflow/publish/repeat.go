package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"loggia/api/v1"
	"loggia/gallery"
	transfer "loggia/transfer/publish"
)

// errVersionExists marks the conflict of a publish whose version exists.
var errVersionExists = errors.New("the disks of a version cannot change; use a new version number")

func versionExists(v v1.Version, message string) error {
	return &gallery.Error{
		Kind:     gallery.ErrConflict,
		Op:       "publish",
		Resource: v.Gallery + "/" + v.Image + "/" + v.Name,
		Message:  message,
		Err:      errVersionExists,
	}
}

// checkNotRevoked fails for a revoked version, so that a repeated publish does not report it as available.
func checkNotRevoked(v v1.Version) error {
	if v.Revocation == nil {
		return nil
	}
	return &gallery.Error{
		Kind:     gallery.ErrRevoked,
		Op:       "publish",
		Resource: v.Gallery + "/" + v.Image + "/" + v.Name,
		Message: fmt.Sprintf("already exists and was revoked: %s; publish a fixed build under a new number, "+
			"or run loggia version revoke --undo", v.Revocation.Reason),
	}
}

// alreadyPublished returns the existing version if it is what this publish would have created, so that repeating an
// interrupted publish succeeds. It reads the local disks and uploads nothing.
func (p Publisher) alreadyPublished(ctx context.Context, want v1.Version, sources []Source) (v1.Version, error) {
	have, err := p.Client.Version(ctx, want.Gallery, want.Image, want.Name, "")
	if err := cmp.Or(err, checkNotRevoked(have)); err != nil {
		return have, err
	}
	if want.EncryptionSet != "" && want.EncryptionSet != have.EncryptionSet {
		return have, versionExists(want, "already exists without this --encryption-set")
	}

	otherContent := versionExists(want, "already exists with different content")
	sameShape := func(d v1.Disk, s Source) bool { return d.LUN == s.LUN && d.Size == s.Disk.Size() }
	if !slices.EqualFunc(have.Disks, sources, sameShape) || !reflect.DeepEqual(have.App, want.App) {
		return have, otherContent
	}
	for i, s := range sources {
		if s.Root == "" {
			local, err := transfer.Root(ctx, s.Disk, p.transferOptions())
			if err != nil {
				return have, fmt.Errorf("%s: %w", s.Path, err)
			}
			s.Root = local.Root.String()
		}
		if s.Root != have.Disks[i].Root {
			return have, otherContent
		}
	}

	if flag := unmetFlag(want, have); flag != "" {
		return have, &gallery.Error{
			Kind:     gallery.ErrConflict,
			Op:       "publish",
			Resource: want.Gallery + "/" + want.Image + "/" + want.Name,
			Message:  "already exists with the same content, but " + flag + " differs; see loggia version update",
		}
	}
	return have, nil
}

// unmetFlag names a flag of the publish that the existing version does not satisfy, or returns "".
func unmetFlag(want, have v1.Version) string {
	if len(have.TargetRegions) == 0 { // its regions were removed, so Cure gives it those of the publish
		want.TargetRegions = nil
		want.Location = ""
	}
	for _, w := range want.TargetRegions {
		if !slices.ContainsFunc(have.TargetRegions, func(h v1.TargetRegion) bool {
			return h.Name == string(gallery.NormalizeRegion(w.Name)) &&
				(w.ReplicaCount == 0 || w.ReplicaCount == cmp.Or(h.ReplicaCount, have.ReplicaCount, 1)) &&
				(w.StorageClass == "" || w.StorageClass == cmp.Or(h.StorageClass, have.StorageClass, string(gallery.StandardLRS)))
		}) {
			return "--regions"
		}
	}
	for key, value := range want.Tags {
		if stored, ok := have.Tags[key]; !ok || stored != value {
			return "--tag"
		}
	}
	switch {
	case want.Location != "" && string(gallery.NormalizeRegion(want.Location)) != have.Location:
		return "--location"
	case want.ExcludeFromLatest && !have.ExcludeFromLatest:
		return "--exclude-from-latest"
	case want.Priority != "" && want.Priority != cmp.Or(have.Priority, "normal"):
		return "--priority"
	}
	return ""
}
