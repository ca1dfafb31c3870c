package publish

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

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

// withDefaults completes the requested version as the cluster would. The uploads need the result beforehand.
func (r Request) withDefaults(image v1.Image, connected string) v1.Version {
	v := r.Version
	if r.NoDefaults {
		v.IgnoreDefaults = image.DefaultEncryptionSet != nil // the regions are always named, and older nodes lack the field
		image = v1.Image{}
	}
	if v.EncryptionSet == "" && image.DefaultEncryptionSet != nil {
		v.EncryptionSet = *image.DefaultEncryptionSet
	}

	if len(v.TargetRegions) == 0 && len(image.DefaultRegions) > 0 {
		var defaults gallery.ImageDefaults
		for _, t := range image.DefaultRegions {
			defaults.Regions = append(defaults.Regions, gallery.DefaultRegion{
				Region:       gallery.RegionName(t.Name),
				ReplicaCount: t.ReplicaCount,
				StorageClass: gallery.StorageClass(t.StorageClass),
			})
		}
		row := gallery.ImageVersion{Location: gallery.RegionName(v.Location)}
		defaults.Fill(&row, gallery.RegionName(connected))
		v.Location = string(row.Location)
		for _, t := range row.Publishing.TargetRegions {
			v.TargetRegions = append(v.TargetRegions,
				v1.TargetRegion{Name: string(t.Region), ReplicaCount: t.ReplicaCount, StorageClass: string(t.StorageClass)})
		}
	}

	v.Location = cmp.Or(v.Location, connected)
	if len(v.TargetRegions) == 0 {
		v.TargetRegions = []v1.TargetRegion{{Name: v.Location}}
	}
	return v
}

func requiresEncryption(image v1.Image) bool {
	return image.RequireEncryption != nil && *image.RequireEncryption
}

// review refuses the new version v if its image requires encryption and it has none, and warns of what it lacks
// compared with the previous version.
func (p Publisher) review(ctx context.Context, r Request, v v1.Version, image v1.Image) error {
	if requiresEncryption(image) && v.EncryptionSet == "" {
		return refusal(gallery.ErrNotAllowed, v, "the image requires encryption, so nothing was sent; add %s",
			remedy.EncryptionSet)
	}

	if p.Warn == nil || image.Name == "" || v.App != nil {
		return nil
	}
	versions, err := p.Client.Versions(ctx, v.Gallery, v.Image)
	if err != nil {
		p.Warn("cannot compare with the previous version: " + err.Error())
		return nil
	}
	previous, ok := previousVersion(versions.Value, v.Name)
	if !ok {
		return nil
	}

	warn := func(format string, args ...any) { p.warnf("%s %s", v.Name, remedy.Newf(format, args...)) }
	defaultRegions := len(r.Version.TargetRegions) == 0 && len(image.DefaultRegions) > 0 && !r.NoDefaults
	if lost := lostRegions(previous, v); len(lost) > 0 && !defaultRegions {
		advice := remedy.Newf("name all regions with %s, or set them once with %s",
			remedy.Regions, remedy.SetDefaultRegions)
		if len(image.DefaultRegions) > 0 {
			advice = remedy.Newf("the image's default regions apply only without %s and %s",
				remedy.Regions, remedy.NoDefaults)
		}
		warn("will not be in %s, unlike %s; %s", strings.Join(lost, ", "), previous.Name, advice)
	}
	if lost := lostDisks(previous, r.Sources); len(r.Sources) > 0 && len(lost) > 0 {
		warn("has no data disk at LUN %s, unlike %s; publish adds one with %s",
			strings.Join(lost, ", "), previous.Name, remedy.AddDataDisk)
	}
	if previous.Encrypted && v.EncryptionSet == "" {
		warn("is not encrypted, unlike %s; add %s, or prevent this with %s",
			previous.Name, remedy.EncryptionSet, remedy.RequireEncryption)
	}
	return nil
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
