package cataloger

import (
	"encoding/json"
	"slices"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/node/data/catalog"
)

// The functions of this file copy rows to entries field by field. A store may have more readers than the cluster state,
// so they leave out principals, sharing, the sources of imports and ARM bodies, which can hold presigned URLs.

func describeGallery(row *gallery.Gallery) *catalog.Gallery {
	g := &catalog.Gallery{ResourceGroup: row.ResourceGroup, Description: row.Description, MaxStale: row.MaxStale.Seconds()}
	g.Resource = catalog.Resource{
		Subscription: row.Ref.Subscription,
		Name:         row.Ref.String(),
		Location:     string(row.Location),
		Tags:         row.Tags,
		Created:      row.Created,
	}
	policy := row.SoftDeletePolicy()
	if policy.Enabled {
		policy.GraceDays = 0
		g.SoftDeleteDays = int(policy.Retention() / (24 * time.Hour))
	}
	return g
}

func describeDefinition(v *state.View, row *gallery.Image) *catalog.Definition {
	d := &catalog.Definition{
		OSType:              row.OSType,
		OSState:             row.OSState,
		Generation:          row.HyperVGeneration,
		Architecture:        row.Architecture,
		Publisher:           row.Identifier.Publisher,
		Offer:               row.Identifier.Offer,
		SKU:                 row.Identifier.SKU,
		Description:         row.Description,
		EndOfLife:           row.EndOfLife,
		AllowUpdate:         row.AllowUpdate,
		VCPUs:               catalog.Bounds(row.Recommended.VCPUs),
		Memory:              catalog.Bounds(row.Recommended.Memory),
		DisallowedDiskTypes: row.DisallowedTypes,
		PurchasePlan:        catalog.PurchasePlan(row.PurchasePlan),
		EULA:                row.EULA,
		PrivacyURI:          row.PrivacyURI,
		ReleaseNoteURI:      row.ReleaseNoteURI,
		RequireEncryption:   row.RequireEncryption,
	}
	d.Resource = catalog.Resource{
		Subscription: row.Ref.Subscription,
		Name:         row.Ref.String(),
		Location:     string(row.Location),
		Tags:         row.Tags,
		Created:      row.Created,
	}

	for _, f := range row.Features {
		d.Features = append(d.Features, catalog.Feature(f))
	}
	if row.Defaults.EncryptionSet != nil {
		d.DefaultEncryptionSet = row.Defaults.EncryptionSet.Name
	}
	if row.Ref.Kind == gallery.ArtifactApplication {
		d.Actions = customActions(row.Wire)
	}
	for _, c := range v.Channels(row.Ref) {
		d.Channels = append(d.Channels, describeChannel(c))
	}
	return d
}

func describeChannel(row *gallery.Channel) catalog.Channel {
	c := catalog.Channel{
		Name:            string(row.Name),
		Versions:        numbers(row.Default),
		Regional:        map[gallery.RegionName][]string{},
		RequiredKey:     row.RequiredKey,
		RequiredChannel: string(row.RequiredChannel),
		Moved:           lastMove(row),
	}
	for _, stack := range row.Regional {
		c.Regional[stack.Region] = numbers(stack.Entries)
	}
	return c
}

// lastMove returns when a channel was last set or rolled back in any region, or else when it was created.
func lastMove(row *gallery.Channel) time.Time {
	for _, move := range row.History {
		if isMove(move) {
			return move.Time
		}
	}
	return row.Created
}

func numbers(stack []gallery.ChannelEntry) []string {
	out := make([]string, len(stack))
	for i, entry := range stack {
		out[i] = entry.Version.String()
	}
	return out
}

// customActions reads the stored ARM body of an application or of one of its versions.
func customActions(wire []byte) []catalog.Action {
	var body struct {
		Properties struct {
			CustomActions     []catalog.Action
			PublishingProfile struct{ CustomActions []catalog.Action }
		}
	}
	_ = json.Unmarshal(wire, &body) // validated when written, and absent for resources created through /v1
	return append(body.Properties.CustomActions, body.Properties.PublishingProfile.CustomActions...)
}

// describeVersion describes a live or soft-deleted version.
func describeVersion(v *state.View, row *gallery.ImageVersion, disks []catalog.Disk) *catalog.Version {
	out := &catalog.Version{
		Disks:             disks,
		ExcludeFromLatest: row.Publishing.ExcludeFromLatest,
		EndOfLife:         row.Publishing.EndOfLife,
		BlockDeletion:     row.Safety.BlockDeletionBeforeEndOfLife,
	}
	out.Resource = catalog.Resource{
		Subscription: row.Ref.Subscription,
		Name:         row.Ref.String(),
		Location:     string(row.Location),
		Tags:         row.Tags,
		Created:      row.Created,
	}

	for _, t := range row.Publishing.TargetRegions {
		out.Regions = append(out.Regions, catalog.Region{Name: t.Region, ExcludeFromLatest: t.ExcludeFromLatest})
	}
	if v.SkippedByLatest(row.Ref) {
		describeSkip(v, row, out)
	}
	if set := v.EncryptionSetOfDomain(domainOf(disks)); set != nil {
		out.EncryptionSet = set.Ref.Name
	}
	if a := row.App; a != nil {
		out.App = &catalog.App{
			Install:          a.Install,
			Remove:           a.Remove,
			Update:           a.Update,
			PackageFile:      a.PackageFile,
			ConfigFile:       a.ConfigFile,
			RerunAfterReboot: a.AfterReboot == gallery.AfterRebootRerun,
		}
		out.Actions = customActions(row.Wire)
	}

	for _, s := range v.Signatures(row.Ref) {
		out.Signatures = append(out.Signatures, catalog.Signature{SignedAs: s.SignedAs, Bundle: s.Bundle})
	}
	if r := v.Revocation(row.Ref); r != nil {
		out.Revocation = &catalog.Revocation{Reason: r.Reason, Time: r.Time}
	}
	out.RevocationUndone = v.RevocationUndone(row.Ref)
	if deleted := v.DeletedVersion(row.Ref); deleted != nil && deleted.Version.Created.Equal(row.Created) {
		out.Deleted = deleted.Deleted
	}
	return out
}

// describeSkip records as an exclusion that latest skips a version after a failed rollout. A catalog has no rollouts, and
// a rescue, an import and a takeover all heed the flags.
func describeSkip(v *state.View, row *gallery.ImageVersion, out *catalog.Version) {
	out.ExcludeFromLatest = true
	for i, r := range out.Regions {
		out.Regions[i].ExcludeFromLatest = nil
		if !v.ExcludedInEffect(row, r.Name, state.Owner) {
			out.Regions[i].ExcludeFromLatest = new(false)
		}
	}
}

// describeDisks returns the catalog's description of a version's disks, or nil if the version still lacks a disk.
func describeDisks(v *state.View, row *gallery.ImageVersion) (disks []catalog.Disk) {
	if len(row.Imports) > 0 {
		return nil
	}
	for _, d := range row.Disks {
		disk := v.Disk(d.Disk)
		if disk == nil {
			return nil
		}
		disks = append(disks, catalog.Disk{
			LUN:         d.LUN,
			Size:        disk.Size,
			Root:        disk.Root,
			Domain:      disk.Domain,
			HostCaching: d.HostCaching,
			SHA256:      disk.FlatSHA256,
			Stores:      holders(v, d.Disk),
		})
	}
	return disks
}

// holders returns the stores that have had a complete replica of a disk and still keep its data. That includes a
// damaged replica and a removed one that is kept for repairs, because either may have the last intact copy of a chunk.
func holders(v *state.View, disk gallery.DiskID) (stores []gallery.StoreID) {
	for _, r := range v.ReplicasOfDisk(disk) {
		if r.Whole() || r.Remains() {
			stores = append(stores, r.Store)
		}
	}
	for _, kept := range v.KeptCopiesOfDisk(disk) {
		if !kept.Root.IsZero() {
			stores = append(stores, kept.Repository.Store)
		}
	}
	slices.Sort(stores)
	return slices.Compact(stores)
}

// domainOf returns the domain of a version's entry: that of its first encrypted disk, or else the tenant's.
func domainOf(disks []catalog.Disk) gallery.Domain {
	encrypted := slices.IndexFunc(disks, func(d catalog.Disk) bool { return d.Domain.Encrypted() })
	return disks[max(encrypted, 0)].Domain
}
