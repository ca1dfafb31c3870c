package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/remedy"
)

// storedDefinition returns the version's definition. It is empty if it is missing or the caller may not read it.
func (p Publisher) storedDefinition(ctx context.Context, v v1.Version) (v1.Image, error) {
	image, err := p.Client.Image(ctx, v.Gallery, v.Image)
	if errors.Is(err, gallery.ErrNotFound) || errors.Is(err, gallery.ErrForbidden) {
		return v1.Image{}, nil
	}
	return image, err
}

// requestPlan asks the cluster for the regions and the encryption set of v. It returns nil if the node's release has no
// plans. It also does for a caller who cannot add the version, yet or at all: a later step creates the gallery, or fails.
func (p Publisher) requestPlan(ctx context.Context, v v1.Version, noDefaults bool) (*v1.VersionPlan, error) {
	plan, err := p.Client.PlanVersion(ctx, v.Gallery, v.Image, v.Name, v1.VersionPlanRequest{
		Location:       v.Location,
		TargetRegions:  v.TargetRegions,
		ReplicaCount:   v.ReplicaCount,
		StorageClass:   v.StorageClass,
		EncryptionSet:  v.EncryptionSet,
		IgnoreDefaults: noDefaults,
	})
	if errors.Is(err, client.ErrOldNode) || errors.Is(err, gallery.ErrForbidden) || errors.Is(err, gallery.ErrNotFound) {
		return nil, nil
	}
	return &plan, err
}

// complete returns the requested version with its regions and its encryption set. Every later request names them, so
// that the uploads and the version agree, whichever node serves them.
func (p Publisher) complete(ctx context.Context, r Request, found lookups) (pl plan, err error) {
	connected := cmp.Or(p.Client.AwayFrom(), found.connected)
	v := r.inheriting(found.existing, connected).Version
	pl.lookups = found
	pl.inheritsRegions = found.planned != nil && found.planned.RegionsFrom != ""
	if found.planned != nil && found.existing != nil && FailedImport(*found.existing) { // its settings come first
		if pl.planned, err = p.requestPlan(ctx, v, r.NoDefaults); err != nil {
			return pl, err
		}
	}

	defaults := found.image
	if r.NoDefaults {
		v.IgnoreDefaults = defaults.DefaultEncryptionSet != nil // the regions are always named
		defaults = v1.Image{}
	}
	planned := pl.planned
	if planned == nil {
		planned = new(planFromDefaults(v, defaults, connected))
	}
	v.Location = planned.Location
	v.EncryptionSet = planned.EncryptionSet
	if len(v.TargetRegions) == 0 {
		v.TargetRegions = planned.TargetRegions
	}
	pl.version = v
	if have := found.existing; have != nil && !FailedImport(*have) {
		pl.version = r.repeating(*have, v)
	}
	return pl, nil
}

// repeating gives the completed version v what the request leaves open from have, which it may repeat. What a new
// version would inherit may have changed since have was created.
func (r Request) repeating(have, v v1.Version) v1.Version {
	v.EncryptionSet = cmp.Or(r.Version.EncryptionSet, have.EncryptionSet)
	if len(r.Version.TargetRegions) == 0 && len(have.TargetRegions) > 0 {
		v.TargetRegions = have.TargetRegions
		v.Location = cmp.Or(targetIn(have, have.Location).Name, have.TargetRegions[0].Name)
	}
	return v
}

// inheritedRegions returns the regions of the resulting version v that the request r has not asked for.
func (pl plan) inheritedRegions(r Request, v v1.Version) (names []string) {
	for _, t := range v.TargetRegions {
		if pl.inheritsRegions && t.Name != string(gallery.NormalizeRegion(r.Version.Location)) {
			names = append(names, t.Name)
		}
	}
	return names
}

func requiresEncryption(image v1.Image) bool {
	return image.RequireEncryption != nil && *image.RequireEncryption
}

// review refuses a new version that would wrongly be stored in plain text. It reports what the version inherits, and
// warns of what it lacks compared with the previous version.
func (p Publisher) review(ctx context.Context, r Request, pl plan) error {
	v := pl.version
	if requiresEncryption(pl.image) && v.EncryptionSet == "" {
		return refusal(gallery.ErrNotAllowed, v, "the image requires encryption, so nothing was sent; add %s",
			remedy.EncryptionSet)
	}
	if pl.planned != nil {
		p.reportInheritance(v, *pl.planned, pl.connected)
	}
	if pl.image.Name == "" || v.App != nil {
		return nil
	}

	versions, err := p.Client.Versions(ctx, v.Gallery, v.Image)
	if pl.planned == nil && !r.NoDefaults && v.EncryptionSet == "" {
		if err := cmp.Or(err, checkNoSetToInherit(v, versions.Value)); err != nil {
			return err
		}
	}
	if err != nil {
		p.warn("cannot compare with the previous version: " + err.Error())
	} else if previous, ok := previousVersion(versions.Value, v.Name); ok {
		p.warnOfLosses(r, pl, previous)
	}
	return nil
}

func (p Publisher) reportInheritance(v v1.Version, planned v1.VersionPlan, connected string) {
	if planned.RegionsFrom != "" && (len(v.TargetRegions) > 1 || v.Location != connected) {
		var names []string
		for _, t := range v.TargetRegions {
			names = append(names, t.Name)
		}
		p.note(fmt.Sprintf("%s inherits its regions from %s: %s", v.Name, planned.RegionsFrom, strings.Join(names, ", ")))
	}
	if planned.EncryptionFrom != "" {
		p.note(fmt.Sprintf("%s inherits its encryption set from %s: %s", v.Name, planned.EncryptionFrom, path.Base(v.EncryptionSet)))
	}
	for _, w := range planned.Warnings {
		p.warn(w.Message)
	}
}

func (p Publisher) note(message string) {
	if p.Note != nil {
		p.Note(message)
	}
}

func (p Publisher) warnOfLosses(r Request, pl plan, previous v1.Version) {
	v := pl.version
	named := len(r.Version.TargetRegions) > 0
	cannotInherit := pl.planned == nil && !r.NoDefaults && len(pl.image.DefaultRegions) == 0
	if lost := lostRegions(previous, v); len(lost) > 0 && (named || cannotInherit) {
		p.warnf("%s will not be in %s, unlike %s; name all regions with %s",
			v.Name, strings.Join(lost, ", "), previous.Name, remedy.Regions)
	}
	if lost := lostDisks(previous, r.Sources); len(r.Sources) > 0 && len(lost) > 0 {
		p.warnf("%s has no data disk at LUN %s, unlike %s; publish adds one with %s",
			v.Name, strings.Join(lost, ", "), previous.Name, remedy.AddDataDisk)
	}
}

// previousVersion returns the highest usable version below number from an ascending list.
func previousVersion(all []v1.Version, number string) (v1.Version, bool) {
	next, _ := gallery.ParseVersion(number) // checked before
	for _, v := range slices.Backward(all) {
		if n, err := gallery.ParseVersion(v.Name); err == nil && n.Compare(next) < 0 && !hasFailedImport(v) && v.Revocation == nil {
			return v, true
		}
	}
	return v1.Version{}, false
}

func lostRegions(previous, v v1.Version) (lost []string) {
	for _, old := range previous.TargetRegions {
		same := func(t v1.TargetRegion) bool { return string(gallery.NormalizeRegion(t.Name)) == old.Name }
		if !slices.ContainsFunc(v.TargetRegions, same) {
			lost = append(lost, old.Name)
		}
	}
	return lost
}

func lostDisks(previous v1.Version, sources []Source) (luns []string) {
	for _, old := range previous.Disks {
		if !slices.ContainsFunc(sources, func(s Source) bool { return s.LUN == old.LUN }) {
			luns = append(luns, fmt.Sprint(old.LUN))
		}
	}
	return luns
}
