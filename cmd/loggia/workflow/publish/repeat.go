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
	"loggia/internal/remedy"
	transfer "loggia/transfer/publish"
)

// This file decides whether a request repeats an earlier one, for every command that creates a version.

// origin is where the disks of a version come from.
type origin interface {
	// create writes the new version. If pl.existing is set, it is a failed import, which the new version replaces.
	create(ctx context.Context, pl plan) (v1.Version, error)
	// repeat returns pl.existing if it has the requested content and settings.
	repeat(ctx context.Context, pl plan) (Result, error)
}

// maxAttempts limits how often ensure starts again. Each time, another job has changed the version.
const maxAttempts = 50

// ensure succeeds only if the version exists afterwards as r requests it.
func (p Publisher) ensure(ctx context.Context, r Request, from origin) (Result, error) {
	for attempt := 1; ; attempt++ {
		pl, err := p.prepare(ctx, r)
		if err != nil {
			return Result{}, err
		}
		result, err := p.createOrRepeat(ctx, r, pl, from)
		result.InheritedRegions = pl.inheritedRegions(r, result.Version)
		if err == nil && pl.existing != nil && !r.AllowLeft {
			return result, p.CheckNotLeft(ctx, result)
		}
		if err == nil || attempt == maxAttempts || !p.lostRace(ctx, pl, err) {
			return result, err
		}
	}
}

func (p Publisher) createOrRepeat(ctx context.Context, r Request, pl plan, from origin) (result Result, err error) {
	if have := pl.existing; have != nil {
		if err := r.checkExisting(*have); err != nil {
			return result, err
		}
		if !FailedImport(*have) {
			if err := checkBases(r.Bases); err != nil {
				p.warnf("%v; it is ignored, because %s already exists", err, nameOf(*have))
			}
			pl.upload.Target = have.ID
			return from.repeat(ctx, pl)
		}
		if source, ok := from.(fromURL); ok {
			if v, retried, err := source.retry(ctx, pl); retried || err != nil {
				return Result{Version: v}, err
			}
		}
	}
	if pl.upload.Target, err = p.admit(ctx, r, pl); err != nil {
		return result, err
	}
	if pl.image, err = p.settleDefinition(ctx, pl.image, r.Definition); err == nil {
		result.Version, err = from.create(ctx, pl)
	}
	return result, err
}

// lostRace reports whether a refusal may be due to a change of the version since pl was made. Which rule refuses a
// request depends on the step at which the other job overtook it, so the version decides and not the error.
func (p Publisher) lostRace(ctx context.Context, pl plan, failure error) bool {
	if !refused(failure) && !errors.Is(failure, gallery.ErrNotFound) && !errors.Is(failure, gallery.ErrForbidden) {
		return false
	}
	v, before := pl.version, pl.existing
	now, err := ifExists(p.Client.CurrentVersion(ctx, v.Gallery, v.Image, v.Name))
	switch {
	case err != nil:
		return false
	case now == nil && before != nil: // this job may have discarded it, so it has to be the discard that failed
		return errors.Is(failure, gallery.ErrNotFound) || errors.Is(failure, gallery.ErrPrecondition)
	case now == nil || before == nil:
		return now != nil
	}
	return now.ETag != before.ETag || !slices.Equal(now.Imports, before.Imports) // an import ends without a new etag
}

// refusal is an error about v whose message may have remedies among its arguments.
func refusal(kind gallery.Kind, v v1.Version, format string, args ...any) error {
	message := remedy.Newf(format, args...)
	return remedy.Carry(&gallery.Error{Kind: kind, Op: "publish", Resource: nameOf(v), Message: message.Error()}, message)
}

func conflict(v v1.Version, format string, args ...any) error {
	return refusal(gallery.ErrConflict, v, format, args...)
}

// versionExists is the conflict with a version whose disks are not the requested ones.
func versionExists(v v1.Version, format string, args ...any) error {
	return conflict(v, "%s: the disks of a version cannot change; use a new version number", remedy.Newf(format, args...))
}

func otherContent(v v1.Version) error {
	return versionExists(v, "already exists with different content")
}

// unfinishedImport is the conflict with a version whose import the request cannot join.
func unfinishedImport(v v1.Version) error {
	if hasFailedImport(v) {
		return conflict(v, "already exists, and some of its disks could not be imported; delete it with %s",
			remedy.DeleteVersion)
	}
	return conflict(v, "already exists, and is being imported from another source or with other options; "+
		"wait for that to end (see loggia status), or delete the version")
}

// checkExisting refuses an existing version for the reasons that do not depend on its content.
func (r Request) checkExisting(have v1.Version) error {
	switch failed := FailedImport(have); {
	case have.Revocation != nil:
		return checkNotRevoked(have)
	case r.FailIfExists && !failed:
		return conflict(have, "already exists, and %s is set; use a new version number", remedy.FailIfExists)
	}
	return nil
}

// checkNotRevoked fails for a revoked version, so that a repeated publish does not report it as available.
func checkNotRevoked(v v1.Version) error {
	if v.Revocation == nil {
		return nil
	}
	return refusal(gallery.ErrRevoked, v, "already exists and was revoked: %s; publish a fixed build under a new number, or %s",
		v.Revocation.Reason, remedy.UndoRevocation)
}

// SameContent reports whether have consists of the disks of want, by their LUNs and roots, and has its scripts.
func SameContent(have, want v1.Version) bool {
	sameDisk := func(a, b v1.Disk) bool { return a.LUN == b.LUN && a.Root == b.Root && a.Root != "" }
	return slices.EqualFunc(have.Disks, want.Disks, sameDisk) && reflect.DeepEqual(have.App, want.App)
}

// checkSameDisks fails unless have is what a publish of r would have created. It reads the local disks whose root is
// not known, and uploads nothing.
func (p Publisher) checkSameDisks(ctx context.Context, have v1.Version, r Request) error {
	if len(have.Imports) > 0 {
		return unfinishedImport(have)
	}
	sameShape := func(d v1.Disk, s Source) bool { return d.LUN == s.LUN && (s.Remote != nil || d.Size == s.Disk.Size()) }
	if !slices.EqualFunc(have.Disks, r.Sources, sameShape) {
		return otherContent(have)
	}

	want := r.Version
	for _, s := range r.Sources {
		if s.Root == "" && s.Remote != nil { // too costly to read
			return versionExists(have, "already exists")
		}
		if s.Root == "" {
			local, err := transfer.Root(ctx, s.Disk, p.transferOptions())
			if err != nil {
				return fmt.Errorf("%s: %w", s.Path, err)
			}
			s.Root = local.Root.String()
		}
		want.Disks = append(want.Disks, v1.Disk{LUN: s.LUN, Root: s.Root})
	}
	if err := checkRepeats(have, want); err != nil {
		return err
	}
	if r.SHA256 && slices.ContainsFunc(have.Disks, func(d v1.Disk) bool { return d.SHA256 == "" }) {
		return versionExists(have, "already exists without %s", remedy.SHA256)
	}
	return nil
}

// checkRepeats fails unless have has the content and the settings of want.
func checkRepeats(have, want v1.Version) error {
	if !SameContent(have, want) {
		return otherContent(have)
	}
	return checkSettings(have, want, "already exists with the same content")
}

// checkSettings fails unless have has each setting that want names. The error starts with situation.
func checkSettings(have, want v1.Version, situation string) error {
	if want.EncryptionSet != "" && want.EncryptionSet != have.EncryptionSet {
		return versionExists(have, "already exists without this %s", remedy.EncryptionSet)
	}
	if flag := unmetFlag(want, have); flag != "" {
		return conflict(have, "%s, but %s differs; see %s", situation, flag, remedy.UpdateVersion)
	}
	return nil
}

// cureRepeated is Cure for a request that repeats pl.existing.
func (p Publisher) cureRepeated(ctx context.Context, pl plan, r Request) (Result, error) {
	r.Version = pl.version // with the default regions
	return p.Cure(ctx, *pl.existing, r)
}

// unmetFlag names a flag of the publish that the existing version does not satisfy, or returns "".
func unmetFlag(want, have v1.Version) remedy.Term {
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
			return remedy.Regions
		}
	}
	for key, value := range want.Tags {
		if stored, ok := have.Tags[key]; !ok || stored != value {
			return remedy.Tag
		}
	}
	included := func(t v1.TargetRegion) bool { return t.ExcludeFromLatest != nil && !*t.ExcludeFromLatest }
	switch {
	case want.Location != "" && string(gallery.NormalizeRegion(want.Location)) != have.Location:
		return remedy.Location
	case want.ExcludeFromLatest && (!have.ExcludeFromLatest ||
		slices.ContainsFunc(have.TargetRegions, included) && !slices.ContainsFunc(want.TargetRegions, included)):
		return remedy.ExcludeFromLatest
	case want.Priority != "" && want.Priority != cmp.Or(have.Priority, "normal"):
		return remedy.Priority
	}
	return ""
}
