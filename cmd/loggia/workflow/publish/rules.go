package publish

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/checksum"
	"loggia/internal/remedy"
	"loggia/transfer/image"
)

// These checks fail early for input that the cluster would reject only after the upload. They are not exhaustive.

// checkTargets refuses target regions that the cluster would refuse after the upload.
func checkTargets(v v1.Version, regions []v1.Region) error {
	home := false
	for i, t := range v.TargetRegions {
		if err := checkRegion(fmt.Sprintf("targetRegions[%d].name", i), t.Name, regions); err != nil {
			return err
		}
		home = home || gallery.NormalizeRegion(t.Name) == gallery.NormalizeRegion(v.Location)
	}

	if !home {
		return &gallery.Error{
			Kind:    gallery.ErrInvalid,
			Op:      "publish",
			Field:   "targetRegions",
			Message: fmt.Sprintf("must include the version's home region %q", v.Location),
		}
	}
	return nil
}

// checkRegion refuses a name that is not among the cluster's regions, if those are known.
func checkRegion(field, text string, regions []v1.Region) error {
	var known []string
	for _, r := range regions {
		known = append(known, r.Name)
	}
	name, err := gallery.ParseRegionName(text)
	if err != nil || len(known) == 0 || slices.Contains(known, string(name)) {
		return err
	}
	return &gallery.Error{
		Kind:    gallery.ErrInvalid,
		Op:      "publish",
		Field:   field,
		Message: fmt.Sprintf("%q is not a region of this cluster (%s)", text, strings.Join(known, ", ")),
	}
}

// placeholderID stands for the ids that the cluster assigns.
func placeholderID(n int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", n) }

// checkVersion applies the cluster's validation to the fields that the CLI sets.
func checkVersion(v v1.Version, sources []Source) (err error) {
	row := gallery.ImageVersion{}
	if row.Ref.Version, err = gallery.ParseVersion(v.Name); err != nil {
		return err
	}
	if row.Ref.ImageRef, err = gallery.ParseImageRef(gallery.SubscriptionID(placeholderID(0)), v.Gallery+"/"+v.Image); err != nil {
		return err
	}

	row.ResourceGroup = gallery.DefaultGroup
	row.Location = gallery.NormalizeRegion(v.Location)
	row.Tags = v.Tags
	row.Publishing.Priority = gallery.Priority(v.Priority)
	for _, t := range v.TargetRegions {
		row.Publishing.TargetRegions = append(row.Publishing.TargetRegions, gallery.TargetRegion{
			Region:       gallery.NormalizeRegion(t.Name),
			ReplicaCount: t.ReplicaCount,
			StorageClass: gallery.StorageClass(t.StorageClass),
		})
	}

	for i, from := range v.Imports {
		options := gallery.ImportOptions{Checksum: checksum.WithAlgorithm(from.Checksum), Member: from.Member, AsIs: from.AsIs}
		source := gallery.Import{ID: gallery.ImportID(placeholderID(i)), URI: from.URI, Account: from.Account, Options: options}
		row.Imports = append(row.Imports, gallery.DiskImport{LUN: from.LUN, Import: source})
		if strings.Contains(from.Account, "/") {
			return &gallery.Error{Kind: gallery.ErrInvalid, Op: "import", Field: "--account", Message: "must be a name"}
		}
	}
	for i, s := range sources {
		row.Disks = append(row.Disks, gallery.VersionDisk{LUN: s.LUN, Disk: gallery.DiskID(placeholderID(i))})
	}
	if a := v.App; a != nil {
		row.App = &gallery.AppVersion{
			Install:     a.Install,
			Remove:      a.Remove,
			Update:      a.Update,
			PackageFile: a.PackageFile,
			ConfigFile:  a.ConfigFile,
		}
	}

	return row.Validate()
}

// checkBases refuses a base that does not name a version by its number.
func checkBases(bases []string) error {
	for _, base := range bases {
		if _, err := gallery.ParseVersionRef("", base); err != nil {
			return remedy.Errorf("%s %s: %w", remedy.Base, base, err)
		}
	}
	return nil
}

// checkAppSizes refuses a package or a configuration file that is too large.
func checkAppSizes(v v1.Version, sources []Source) error {
	limits := map[int]int64{gallery.LUNPackage: gallery.MaxAppPackage, gallery.LUNConfig: gallery.MaxAppConfig}
	for _, s := range sources {
		if v.App != nil && s.Remote == nil && s.Disk.Size() > limits[s.LUN] {
			return &gallery.Error{
				Kind:     gallery.ErrInvalid,
				Op:       "publish",
				Resource: s.Path,
				Message:  fmt.Sprintf("has %d bytes, and must be at most %d bytes", s.Disk.Size(), limits[s.LUN]),
			}
		}
	}
	return nil
}

// checkDefinition is checkVersion for a definition.
func checkDefinition(d v1.Image) (err error) {
	row := gallery.Image{
		OSType:           d.OSType,
		OSState:          d.OSState,
		HyperVGeneration: d.HyperVGeneration,
		Architecture:     d.Architecture,
		Identifier:       gallery.Identifier{Publisher: d.Publisher, Offer: d.Offer, SKU: d.SKU},
	}
	row.ResourceGroup, row.Location = gallery.DefaultGroup, "anywhere" // it gets the location of its gallery
	if row.Ref, err = gallery.ParseImageRef(gallery.SubscriptionID(placeholderID(0)), d.Gallery+"/"+d.Name); err != nil {
		return err
	}
	return row.Validate()
}

// InvalidInput reports whether a request or an image file breaks a rule, so that repeating the command cannot help.
func InvalidInput(err error) bool {
	return slices.ContainsFunc(invalidInput, func(kind error) bool { return errors.Is(err, kind) })
}

var invalidInput = []error{
	gallery.ErrInvalid, image.ErrChecksum, diskformat.ErrEmpty, diskformat.ErrNotRegular, diskformat.ErrUnaligned,
	diskformat.ErrFormat, diskformat.ErrTruncated, diskformat.ErrInconsistent, diskformat.ErrExternal, diskformat.ErrEncrypted,
	diskformat.ErrUnsupported, diskformat.ErrTooLarge, diskformat.ErrChanged,
}

// refused reports whether the cluster rejected a write by one of its rules, so that resuming would not help.
func refused(err error) bool {
	return slices.ContainsFunc([]gallery.Kind{gallery.ErrQuota, gallery.ErrLocked, gallery.ErrNotAllowed, gallery.ErrInvalid,
		gallery.ErrConflict, gallery.ErrImmutable, gallery.ErrPrecondition, gallery.ErrNoGroup, gallery.ErrDeleting,
	}, func(kind gallery.Kind) bool { return errors.Is(err, kind) })
}

// checkPlacement asks the cluster whether it would place a version's replicas. Opening an upload checks only its own region.
func (p Publisher) checkPlacement(ctx context.Context, pl plan) error {
	v := pl.version
	if v.App != nil { // an estimate cannot describe an application
		return nil
	}
	if pl.upload.Location == "" && len(v.TargetRegions) == 1 && v.TargetRegions[0] == (v1.TargetRegion{Name: v.Location}) {
		return nil
	}
	_, err := p.Client.Estimate(ctx, v.Gallery, v.Image, v.Name,
		v1.EstimateRequest{Location: v.Location, VersionPatch: v1.VersionPatch{TargetRegions: &v.TargetRegions}})
	if !refused(err) { // the write is checked anyway
		return nil
	}
	return err
}

// discardIfRefused frees the data of the uploads of a write that was refused.
func (p Publisher) discardIfRefused(ctx context.Context, err error, uploads ...string) {
	for _, id := range uploads {
		if id != "" && refused(err) {
			_ = p.Client.AbandonUpload(ctx, id) // it may never have been opened; otherwise it expires
		}
	}
}

// otherThan returns the region, or "" if it is the connected node's region.
func otherThan(connected, region string) string {
	if string(gallery.NormalizeRegion(region)) == connected {
		return ""
	}
	return region
}

// checkFirmware warns if a local OS disk cannot boot with the firmware that its definition names.
func (p Publisher) checkFirmware(ctx context.Context, r Request) {
	for _, s := range r.Sources {
		if s.LUN == gallery.LUNOS && s.Remote == nil && r.Version.App == nil && image.BIOSOnly(s.Disk) {
			p.warnIfUEFI(ctx, r.Version.Gallery, r.Version.Image, r.Version.Name)
		}
	}
}

// CheckImportedFirmware warns if the OS disk that a node has imported cannot boot with the firmware that its definition
// names. The version may be empty.
func (p Publisher) CheckImportedFirmware(ctx context.Context, g, i, version string) {
	if version == "" {
		return
	}
	if v, err := p.Client.Version(ctx, g, i, version, ""); err == nil && v.BIOSOnly {
		p.warnIfUEFI(ctx, g, i, version)
	}
}

func (p Publisher) warnIfUEFI(ctx context.Context, g, i, version string) {
	d, err := p.Client.Image(ctx, g, i)
	if err != nil || p.Warn == nil || d.HyperVGeneration != gallery.GenerationV2 || d.Architecture == gallery.ArchArm64 {
		return
	}
	create := remedy.CreateDefinition.With(g+"/"+i+"-bios", d.OSType, gallery.GenerationV1)
	p.warnf("%s is partitioned for a BIOS and has no EFI partition, but %s/%s has the generation V2, "+
		"which boots with UEFI; for BIOS, use a new definition: %s", version, g, i, create)
}
