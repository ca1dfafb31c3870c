package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
	"loggia/internal/clierr"
)

// versionTag marks a copied version. Its value is the identity of the source, so that a later run recognizes the copy
// without exporting the disks again.
const versionTag = publish.MigratedFromTag

type versionPlan struct {
	*Item
	source  sourceVersion
	latest  bool       // in a region of Azure
	request v1.Version // without disks
	uefi    object     // still to be written
	stored  v1.Version // the copy to repair
}

// storedImage is what the destination has of a definition.
type storedImage struct {
	v1.Image
	versions    map[string]v1.Version // by versionKey
	softDeleted map[string]bool
	maxVersions int
}

func (p *planner) readStoredImage(ctx context.Context, name string) (s storedImage, err error) {
	g := p.gallery.Name
	if s.Image, err = p.client.Image(ctx, g, name); err != nil {
		return s, err
	}
	versions, err := p.client.Versions(ctx, g, name)
	if err != nil {
		return s, err
	}
	deleted, err := p.client.DeletedVersions(ctx, g, name)
	if err != nil {
		return s, err
	}
	s.versions = map[string]v1.Version{}
	s.softDeleted = map[string]bool{}
	for _, v := range versions.Value {
		s.versions[versionKey(name, storedNumber(v.Name))] = v
	}
	for _, v := range deleted.Value {
		s.softDeleted[versionKey(name, storedNumber(v.Name))] = true
	}
	retention, err := p.client.Retention(ctx, g, name)
	s.maxVersions = retention.Policy.MaxVersions
	return s, err
}

func storedNumber(name string) gallery.Version {
	number, _ := gallery.ParseVersion(name) // the cluster stores no other names
	return number
}

func (p *planner) planVersions(ctx context.Context, d *definitionPlan) error {
	all, err := p.Azure.versions(ctx, d.source)
	if err != nil {
		return err
	}
	var stored storedImage
	if d.Action == Exists {
		if stored, err = p.readStoredImage(ctx, d.source.Name); err != nil {
			return err
		}
	}

	selected, latest := selectVersions(all, p.Latest)
	for _, source := range all {
		for _, t := range source.targets() {
			p.azureRegions[regionName(t.Name)] = true
		}

		name := d.Name + "/" + source.Name
		switch {
		case !source.usable():
			p.add(name).set(Skip, "its state in Azure is %s", source.Properties.ProvisioningState)
		case len(selected) == 0 || selected[0].Name != source.Name:
			p.omit(name, "versions beyond --latest %d", p.Latest)
			existing := stored.versions[versionKey(d.source.Name, source.number)]
			if existing.Tags[versionTag] == source.identity() && existing.Revocation == nil {
				v := &versionPlan{Item: &Item{Name: name, Action: Exists}, source: source}
				p.compareSettings(v, existing)
				if len(v.Differences) > 0 {
					p.Items = append(p.Items, v.Item)
				}
			}
		default:
			v := &versionPlan{Item: p.add(name), source: source, latest: latest[source.Name]}
			selected = selected[1:]
			d.versions = append(d.versions, v)
			if err := p.planVersion(ctx, d, v, stored); err != nil {
				return fmt.Errorf("version %s: %w", source.Name, err)
			}
		}
	}

	highestFirst := func(a, b v1.Version) int { return storedNumber(b.Name).Compare(storedNumber(a.Name)) }
	p.listDeleted(d.Name, slices.SortedFunc(maps.Values(stored.versions), highestFirst), all)
	if stored.maxVersions > 0 && len(d.versions) > stored.maxVersions {
		p.omit(d.Name, "versions that the retention policy will delete again; add --latest %d", stored.maxVersions)
	}
	return nil
}

func (p *planner) planVersion(ctx context.Context, d *definitionPlan, v *versionPlan, stored storedImage) error {
	key := versionKey(d.source.Name, v.source.number)
	existing, exists := stored.versions[key]
	exists = exists && (existing.Revocation != nil || !publish.FailedImport(existing))
	switch {
	case d.Action == Conflict:
		v.set(Skip, "its definition is in conflict")
	case exists && existing.Revocation != nil:
		v.set(Skip, "it is revoked here")
	case exists && existing.Tags[versionTag] != v.source.identity():
		v.set(Conflict, "exists, and its tag %s does not name this source; delete it and add --copy-deleted, or use --to-gallery",
			versionTag)
	case exists:
		if err := p.compareVersion(ctx, d, v, existing); err != nil {
			return err
		}
		return p.planRepair(ctx, v, existing, stored.Image)
	case stored.softDeleted[key]:
		v.set(Skip, "it is soft-deleted here; see loggia version restore")
	case p.deleted[key]:
		v.set(Skip, "it was deleted here; add --copy-deleted to copy it again")
	case v.source.hasConfidentialDisk():
		v.set(Skip, "its OS disk is encrypted for Azure's confidential VMs")
	default:
		return p.planCopy(ctx, d, v, stored.Image)
	}
	return nil
}

// compareVersion plans a version that an earlier run has already copied. It records the settings that differ from
// Azure, and plans to add the UEFI settings if the copy lacks them.
func (p *planner) compareVersion(ctx context.Context, d *definitionPlan, v *versionPlan, existing v1.Version) (err error) {
	v.Action = Exists
	p.compareSettings(v, existing)
	if v.uefi, err = p.readUEFISettings(ctx, d, v); err != nil || v.uefi == nil {
		return err
	}
	var stored resource[versionProperties]
	_, err = p.client.ARM(ctx, client.ARMRequest{Path: existing.ID, APIVersion: galleryAPI}, &stored)
	if len(stored.Properties.SecurityProfile.UEFISettings) > 0 {
		v.uefi = nil
	} else {
		v.Reason = "its UEFI settings will be added"
	}
	return err
}

// planRepair plans another export of the disks that an earlier copy has lost.
func (p *planner) planRepair(ctx context.Context, v *versionPlan, existing v1.Version, image v1.Image) error {
	lacking, err := publish.DisksToCure(ctx, p.client, existing)
	if errors.Is(err, clierr.ErrSomeFailed) {
		v.set(Failed, "%v", err)
		v.err = err
		return nil
	}
	if err != nil || len(lacking) == 0 {
		return err
	}

	v.stored = existing
	v.request = existing
	if len(existing.TargetRegions) == 0 { // its regions were removed
		p.placeVersion(v, image)
	}
	if len(v.request.TargetRegions) == 0 {
		v.set(Conflict, "its regions here were removed, and no --region maps one of its regions in Azure")
		return nil
	}

	v.set(Repair, "its copy here is damaged or lost")
	err = p.planExport(ctx, v)
	v.TemporaryDisks = slices.DeleteFunc(v.TemporaryDisks, func(t TemporaryDisk) bool { return !slices.Contains(lacking, t.disk.LUN) })
	return err
}

func (p *planner) readUEFISettings(ctx context.Context, d *definitionPlan, v *versionPlan) (object, error) {
	if !strings.EqualFold(property[string](d.source, "hyperVGeneration"), "V2") {
		return nil, nil
	}
	expanded, err := p.Azure.expand(ctx, v.source, "UefiSettings")
	if statusOf(err) == http.StatusBadRequest {
		p.omit(v.Name, "UEFI settings, which Azure does not return")
		return nil, nil
	}
	if settings := expanded.SecurityProfile.UEFISettings; len(settings) > 0 {
		return settings, err
	}
	return nil, err
}

// settings returns the settings that the migrated version keeps, without disks and regions. droppedTags names the tags
// that were left out to make room for versionTag.
func (v sourceVersion) settings() (out v1.Version, droppedTags []string) {
	safety := v.Properties.SafetyProfile
	out = v1.Version{
		Name:                    v.Name,
		EndOfLife:               v.Properties.PublishingProfile.EndOfLifeDate,
		Tags:                    map[string]string{},
		ExcludeFromLatest:       v.Properties.PublishingProfile.ExcludeFromLatest,
		AllowDeletionOfReplicas: safety.AllowDeletionOfReplicatedLocations,
	}
	out.BlockDeletionBeforeEOL = safety.BlockDeletionBeforeEndOfLife && out.EndOfLife != nil
	out.Tags[versionTag] = v.identity()
	for _, name := range slices.Sorted(maps.Keys(v.Tags)) {
		switch {
		case name == versionTag:
		case len(out.Tags) < gallery.MaxTags:
			out.Tags[name] = v.Tags[name]
		default:
			droppedTags = append(droppedTags, name)
		}
	}
	return out, droppedTags
}

func (p *planner) planCopy(ctx context.Context, d *definitionPlan, v *versionPlan, image v1.Image) error {
	var droppedTags []string
	v.request, droppedTags = v.source.settings()
	v.request.Gallery = p.gallery.Name
	v.request.Image = d.source.Name
	v.request.EncryptionSet = p.EncryptionSet
	p.placeVersion(v, image)

	plaintext := p.EncryptionSet == "" && *cmp.Or(image.DefaultEncryptionSet, new("")) == ""
	switch {
	case len(v.request.TargetRegions) == 0:
		v.set(Skip, "no --region maps one of its regions")
		return nil
	case plaintext && *cmp.Or(image.RequireEncryption, new(false)):
		v.set(Conflict, "the definition requires encryption; add --encryption-set")
		return nil
	case plaintext && v.source.hasCustomerKey() && !p.AllowPlaintext:
		v.set(Conflict, "it has a customer-managed key in Azure; add --encryption-set or --allow-plaintext")
		return nil
	}

	err := p.planExport(ctx, v)
	if err != nil || v.Action == Conflict {
		return err
	}

	for _, t := range v.request.TargetRegions {
		v.Regions = append(v.Regions, strings.TrimSuffix(fmt.Sprintf("%s=%d=%s", t.Name, max(t.ReplicaCount, 1), t.StorageClass), "="))
	}
	for _, name := range droppedTags {
		p.omit(v.Name, "the tag %q: %s takes one of the %d tags", name, versionTag, gallery.MaxTags)
	}
	p.listVersionOmissions(v)
	v.uefi, err = p.readUEFISettings(ctx, d, v)
	return err
}

// planExport plans a temporary disk in Azure for each disk of a version, or marks the version as a Conflict.
func (p *planner) planExport(ctx context.Context, v *versionPlan) error {
	status, err := p.Azure.expand(ctx, v.source, "ReplicationStatus")
	if err != nil {
		return err
	}
	region, found := v.source.exportRegion(status)
	if !found {
		v.set(Conflict, "it has no complete replica in Azure; repeat this when it has one")
		return nil
	}
	v.source.Properties.StorageProfile = status.StorageProfile // a list entry need not be complete
	for _, disk := range v.source.disks() {
		v.TemporaryDisks = append(v.TemporaryDisks, TemporaryDisk{
			Location:      regionName(region.Name),
			SizeGiB:       disk.SizeInGB,
			ID:            p.temporaryGroupID() + "/providers/Microsoft.Compute/disks/" + temporaryDiskName(v.source.ID, disk.LUN),
			disk:          disk,
			encryptionSet: region.encryptionSet(disk.LUN),
		})
	}
	return nil
}

// placeVersion sets a version's location and target regions. If several regions of Azure map to the same region, that
// region gets the highest of their replica counts, and excludes the version from latest only if they all do.
func (p *planner) placeVersion(v *versionPlan, image v1.Image) {
	r := &v.request
	profile := v.source.Properties.PublishingProfile
	excludedEverywhere := true
	for _, source := range v.source.targets() {
		excluded := v.source.excludedIn(source)
		regions := p.mapped(source.Name)
		excludedEverywhere = excludedEverywhere && excluded
		if len(regions) == 0 {
			p.omit(v.Name, "the region %s; map it with --region %[1]s=REGION", regionName(source.Name))
		}

		for _, name := range regions {
			i := slices.IndexFunc(r.TargetRegions, func(t v1.TargetRegion) bool { return t.Name == name })
			if i < 0 {
				class := p.storageClass(v, name, cmp.Or(source.StorageAccountType, profile.StorageAccountType))
				i = len(r.TargetRegions)
				r.TargetRegions = append(r.TargetRegions, v1.TargetRegion{Name: name, StorageClass: class, ExcludeFromLatest: new(true)})
			}
			t := &r.TargetRegions[i]
			t.ReplicaCount = max(t.ReplicaCount, cmp.Or(source.RegionalReplicaCount, profile.ReplicaCount))
			*t.ExcludeFromLatest = *t.ExcludeFromLatest && excluded
		}
	}

	if len(r.TargetRegions) == 0 && len(p.Regions) == 0 { // as a publish without --regions
		r.TargetRegions = slices.Clone(image.DefaultRegions)
		if len(r.TargetRegions) == 0 {
			r.TargetRegions = []v1.TargetRegion{{Name: p.connected}}
		}
		for i := range r.TargetRegions {
			r.TargetRegions[i].ExcludeFromLatest = &excludedEverywhere
		}
	}

	home := append(slices.Clone(p.mapped(v.source.Location)), p.connected)[0]
	for i, t := range r.TargetRegions {
		if i == 0 || t.Name == home {
			r.Location = t.Name
		}
		if *t.ExcludeFromLatest == r.ExcludeFromLatest {
			r.TargetRegions[i].ExcludeFromLatest = nil
		}
	}
}

// storageClass returns Azure's storage account type if the region has the stores for it, and otherwise "" for the default.
func (p *planner) storageClass(v *versionPlan, name, class string) string {
	if class == "" || class == string(gallery.StandardLRS) {
		return ""
	}
	region, _ := p.region(name)
	premium := false
	zones := map[string]bool{}
	for _, s := range region.Stores {
		switch {
		case s.Draining:
		case s.Class == string(gallery.ClassPremium):
			premium = true
		default:
			zones[s.Zone] = true
		}
	}
	if class == string(gallery.PremiumLRS) && premium || class == string(gallery.StandardZRS) && len(zones) >= gallery.ZonesPerReplica {
		return class
	}
	p.omit(v.Name, "%s in %s, where no stores for it were found: the copy is Standard_LRS", class, name)
	return ""
}
