package rescue

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/diskformat"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/internal/signature"
	"loggia/node/data/catalog"
)

// The outcomes of a Step for a version that exists, but is damaged or lost.
const (
	Repaired    = "repaired"
	WouldRepair = "would repair"
)

func (d *definitionImport) importVersion(ctx context.Context, v *Version) error {
	if !importable(v) {
		return d.skipAll(ctx, []*Version{v}, "")
	}
	d.seen++
	step := Step{Kind: "version", Name: v.Name}
	stored, err := d.ensureVersion(ctx, v, &step)
	if err == nil {
		d.results[v] = stored.TargetRegions
	}
	return d.record(ctx, step, Classify(err))
}

func (d *definitionImport) ensureVersion(ctx context.Context, v *Version, step *Step) (stored v1.Version, err error) {
	entry, err := d.Entry(ctx, v)
	if err != nil {
		return stored, err
	}
	if len(d.Policy.Keys) > 0 {
		if _, err := d.Verify(v, entry, d.Policy); err != nil {
			return stored, err
		}
	}

	want := apiVersion(v, entry)
	stored, err = d.cl.Version(ctx, want.Gallery, want.Image, want.Name, "")
	switch {
	case err == nil && !publish.FailedImport(stored):
		step.Outcome = Exists
		err = checkSameContent(stored, entry, want)
	case err == nil, errors.Is(err, gallery.ErrNotFound):
		step.Outcome = Created
		stored, err = d.create(ctx, entry, want)
		step.Detail = describeVersion(entry, stored)
	}

	if err == nil && !d.DryRun {
		err = d.revoke(ctx, v, stored, step)
	}
	if err == nil && step.Outcome == Exists { // after the revocation, so that a revoked version is never readable
		stored, err = d.cure(ctx, entry, want, stored, step)
	}
	if err != nil || d.DryRun {
		return stored, err
	}
	return stored, d.sign(ctx, entry, stored)
}

// cure makes sure that an existing version is readable. It uploads the version's damaged or lost disks from the stores.
func (d *definitionImport) cure(ctx context.Context, entry *catalog.Version, want, stored v1.Version, step *Step) (v1.Version, error) {
	if d.DryRun {
		lacking, err := publish.DisksToCure(ctx, d.cl, stored)
		if len(lacking) > 0 {
			step.Outcome = WouldRepair
		}
		return stored, err
	}

	d.place(entry, &want)
	request := publish.Request{Version: want}
	for _, disk := range entry.Disks {
		request.Sources = append(request.Sources, d.source(ctx, entry, disk))
	}
	result, err := d.Publisher.Cure(ctx, stored, request)
	if result.Cured {
		step.Outcome = Repaired
	}
	return result.Version, err
}

func checkSameContent(have v1.Version, entry *catalog.Version, want v1.Version) error {
	want.Disks = nil
	for _, disk := range entry.Disks {
		want.Disks = append(want.Disks, v1.Disk{LUN: disk.LUN, Root: disk.Root.String()})
	}
	switch {
	case !publish.SameContent(have, want):
		return &gallery.Error{Kind: gallery.ErrConflict, Message: "it exists with other content; get it with loggia rescue pull"}
	case entry.Encrypted() && have.EncryptionSet == "":
		return &gallery.Error{Kind: gallery.ErrConflict, Message: "it exists unencrypted; delete it, and repeat the command"}
	}
	return nil
}

func describeVersion(entry *catalog.Version, stored v1.Version) string {
	var size int64
	for _, disk := range entry.Disks {
		size += disk.Size
	}
	var regions []string
	for _, t := range stored.TargetRegions {
		regions = append(regions, t.Name)
	}
	detail := printable.Size(size) + " in " + strings.Join(regions, ", ")
	if stored.EncryptionSet != "" {
		detail += "; encrypted"
	}
	if entry.Revocation != nil {
		detail += "; revoked"
	}
	return detail
}

// create publishes a version. In a dry run, it returns the version that it would publish.
func (d *definitionImport) create(ctx context.Context, entry *catalog.Version, want v1.Version) (_ v1.Version, err error) {
	d.place(entry, &want)
	switch {
	case entry.Encrypted():
		want.EncryptionSet, err = d.findSet(ctx, entry.EncryptionSet)
	case d.stored.DefaultEncryptionSet != nil && isSet(d.stored.RequireEncryption):
		want.EncryptionSet = *d.stored.DefaultEncryptionSet
	case isSet(d.stored.RequireEncryption):
		want.EncryptionSet, err = d.findSet(ctx, "")
	}
	if err != nil || d.DryRun {
		return want, err
	}
	if entry.Revocation != nil {
		d.prepareRevoked(entry.Revocation, &want)
	}
	request := publish.Request{Version: want, NoDefaults: true, AllowLeft: true, Definition: d.stored}
	for _, disk := range entry.Disks {
		request.SHA256 = request.SHA256 || !disk.SHA256.IsZero()
		source := d.source(ctx, entry, disk)
		if d.takeover {
			source.Remote.Adopter = storedDisk{importer: d.importer, label: source.Path, home: want.Location, disk: disk}
		}
		request.Sources = append(request.Sources, source)
	}
	d.Observer.Starting(d.seen, d.total, entry.Name)
	request.ReadBack = true
	result, err := d.Publisher.Publish(ctx, request)
	return result.Version, err
}

// place chooses a new version's regions.
func (d *definitionImport) place(entry *catalog.Version, want *v1.Version) {
	want.TargetRegions = slices.Clone(d.Regions)
	for _, former := range entry.Regions {
		if len(d.Regions) == 0 && slices.Contains(d.regions, string(former.Name)) {
			want.TargetRegions = append(want.TargetRegions, v1.TargetRegion{Name: string(former.Name)})
		}
	}
	if len(want.TargetRegions) == 0 {
		want.TargetRegions = []v1.TargetRegion{{Name: d.connected}}
	}
	want.Location = string(gallery.NormalizeRegion(want.TargetRegions[0].Name))
	for i := range want.TargetRegions {
		t := &want.TargetRegions[i]
		region := gallery.NormalizeRegion(t.Name)
		t.Name = string(region)
		if t.Name == entry.Location {
			want.Location = t.Name
		}
		if !slices.ContainsFunc(entry.Regions, func(former catalog.Region) bool { return former.Name == region }) {
			region = d.Region() // a new region behaves like the one that the version is read from
		}
		if excluded := entry.ExcludedIn(region); excluded != entry.ExcludeFromLatest {
			t.ExcludeFromLatest = &excluded
		}
	}
}

// source returns a disk of the stores as a source for the publisher, which verifies the uploaded data against the
// disk's root.
func (d *definitionImport) source(ctx context.Context, entry *catalog.Version, disk catalog.Disk) publish.Source {
	open := func(context.Context) (diskformat.Disk, error) {
		opened, err := d.OpenDisk(ctx, disk)
		return rawDisk{opened}, err
	}
	return publish.Source{
		LUN:         disk.LUN,
		Path:        entry.Name + " disk " + Label(disk.LUN),
		Root:        disk.Root.String(),
		HostCaching: disk.HostCaching,
		Remote:      &publish.RemoteDisk{Identity: "rescue " + disk.Root.String(), Open: open},
	}
}

// rawDisk presents a disk of the stores as a local image.
type rawDisk struct{ *Disk }

func (rawDisk) Format() diskformat.Format { return diskformat.Raw }
func (rawDisk) Close() error              { return nil }

// sign adds a version's custom actions, which its signatures cover, and then the signatures. It skips what the version
// already has, so that a repeated import also succeeds if the version is locked.
func (d *definitionImport) sign(ctx context.Context, entry *catalog.Version, stored v1.Version) error {
	if len(entry.Signatures)+len(entry.Actions) == 0 {
		return nil
	}
	have, err := d.cl.Signatures(ctx, stored.Gallery, stored.Image, stored.Name)
	if err != nil {
		return err
	}
	if len(have.Value) == 0 {
		if err := d.addActions(ctx, entry, stored); err != nil {
			return err
		}
	}
	for _, s := range apiSignatures(entry) {
		if slices.ContainsFunc(have.Value, func(h v1.Signature) bool { return sameSignature(h, s) }) {
			continue
		}
		_, err := d.cl.AddSignature(ctx, stored.Gallery, stored.Image, stored.Name, v1.Signature{SignedAs: s.SignedAs, Bundle: s.Bundle})
		if errors.Is(err, gallery.ErrVerification) && entry.App != nil {
			d.Observer.Warn(fmt.Sprintf("the signature of %s by key %s does not cover its current custom actions, and is left out",
				entry.Name, s.Key))
			continue
		}
		if err != nil {
			return fmt.Errorf("it is in the cluster, but lacks a signature: %w", err)
		}
	}
	return nil
}

// addActions gives a version its own custom actions, if it has none.
func (d *definitionImport) addActions(ctx context.Context, entry *catalog.Version, stored v1.Version) error {
	if len(entry.Actions) == 0 || d.entry == nil {
		return nil
	}
	have, err := d.cl.AppActions(ctx, stored.Gallery, stored.Image, stored.Name)
	if err != nil || len(have.CustomActions) > len(d.entry.Actions) {
		return err
	}
	return d.patch(ctx, stored.ID, map[string]customActions{"publishingProfile": {entry.Actions}})
}

func sameSignature(a, b v1.Signature) bool {
	first, _ := signature.ParseBundle(a.Bundle) // checked by the cluster or by Decode
	second, _ := signature.ParseBundle(b.Bundle)
	return bytes.Equal(first.Value, second.Value)
}
