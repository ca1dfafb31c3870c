package manage

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/checksum"
)

// replaceVersion applies a PUT. It resets omitted mutable fields, except the target regions and priorities.
func replaceVersion(v *gallery.ImageVersion, in v1.Version) error {
	v.Location = cmp.Or(gallery.RegionName(in.Location), v.Location)
	v.Tags = in.Tags
	v.Safety.AllowDeletionOfReplicatedLocations = in.AllowDeletionOfReplicas
	v.Safety.BlockDeletionBeforeEndOfLife = in.BlockDeletionBeforeEOL

	p := &v.Publishing
	p.ReplicaCount = in.ReplicaCount
	p.ExcludeFromLatest = false
	if in.ExcludeFromLatest {
		setExclusion(p, true)
	}
	p.EndOfLife = time.Time{}
	assign(&p.EndOfLife, in.EndOfLife)
	p.StorageClass = cmp.Or(storageClass(in.StorageClass), p.StorageClass)
	p.Priority = cmp.Or(priority(in.Priority), p.Priority)
	mergeTargets(p, in.TargetRegions)
	for i, t := range in.TargetRegions {
		p.TargetRegions[i].ReplicaCount = t.ReplicaCount
		p.TargetRegions[i].ExcludeFromLatest = t.ExcludeFromLatest
	}

	if a := in.App; a != nil {
		v.App = cmp.Or(v.App, &gallery.AppVersion{})
		v.App.Install = a.Install
		v.App.Remove = a.Remove
		v.App.Update = a.Update
		v.App.PackageFile = a.PackageFile
		v.App.ConfigFile = a.ConfigFile
		if a.RerunAfterReboot {
			v.App.AfterReboot = gallery.AfterRebootRerun
		}
	}
	if err := setEncryption(v, in.EncryptionSet); err != nil {
		return err
	}
	return replaceSources(v, in)
}

func replaceSources(v *gallery.ImageVersion, in v1.Version) error {
	if len(in.Disks) > 0 {
		v.Disks = each(in.Disks, func(d v1.Disk) gallery.VersionDisk {
			return gallery.VersionDisk{LUN: d.LUN, Disk: gallery.DiskID(d.Disk), HostCaching: d.HostCaching}
		})
	}

	var imports []gallery.DiskImport
	for n, i := range in.Imports {
		if strings.Contains(i.Account, "/") {
			return &gallery.Error{
				Kind:    gallery.ErrInvalid,
				Op:      "put version",
				Field:   fmt.Sprintf("imports[%d].storageAccount", n),
				Message: "must be a name",
			}
		}
		if i.URI != "" { // responses omit the URI, so an entry without one is an echo
			source := gallery.Import{
				URI:     i.URI,
				Account: i.Account,
				Options: gallery.ImportOptions{Checksum: checksum.WithAlgorithm(i.Checksum), Member: i.Member, AsIs: i.AsIs},
			}
			imports = append(imports, gallery.DiskImport{LUN: i.LUN, Import: source})
		}
	}

	if len(imports) > 0 {
		v.Imports = imports
	}
	return nil
}

func patchVersion(v *gallery.ImageVersion, p v1.VersionPatch) error {
	if p.ExcludeFromLatest != nil {
		setExclusion(&v.Publishing, *p.ExcludeFromLatest)
	}
	if p.TargetRegions != nil {
		mergeTargets(&v.Publishing, *p.TargetRegions)
	}
	assign(&v.Publishing.ReplicaCount, p.ReplicaCount)
	assignChoice(&v.Publishing.Priority, p.Priority, priority)
	assign(&v.Publishing.EndOfLife, p.EndOfLife)
	assign(&v.Safety.AllowDeletionOfReplicatedLocations, p.AllowDeletionOfReplicas)
	assign(&v.Safety.BlockDeletionBeforeEndOfLife, p.BlockDeletionBeforeEOL)
	assign(&v.Tags, p.Tags)
	assign(&v.ImportedFile, (*gallery.ImportedFile)(p.ImportedFile))
	return nil
}

// setExclusion sets the version's flag, and clears those of its regions, which would override it.
func setExclusion(p *gallery.PublishingProfile, excluded bool) {
	p.ExcludeFromLatest = excluded
	p.TargetRegions = slices.Clone(p.TargetRegions)
	for i := range p.TargetRegions {
		p.TargetRegions[i].ExcludeFromLatest = nil
	}
}

// mergeTargets replaces the list of target regions, unless the new one is empty. A region that stays keeps the
// settings that its new entry omits.
func mergeTargets(p *gallery.PublishingProfile, targets []v1.TargetRegion) {
	if len(targets) == 0 {
		return
	}
	p.TargetRegions = each(targets, func(in v1.TargetRegion) gallery.TargetRegion {
		t := resource.StoredTarget(p, gallery.RegionName(in.Name))
		t.ReplicaCount = cmp.Or(in.ReplicaCount, t.ReplicaCount)
		t.StorageClass = cmp.Or(storageClass(in.StorageClass), t.StorageClass)
		t.ExcludeFromLatest = cmp.Or(in.ExcludeFromLatest, t.ExcludeFromLatest)
		t.Priority = cmp.Or(priority(in.Priority), t.Priority)
		return t
	})
}

// setEncryption assigns a set to all disks in the version's location. The service extends it to the other regions.
func setEncryption(v *gallery.ImageVersion, setID string) error {
	if setID == "" || strings.EqualFold(setID, v.EncryptionSetID(gallery.LUNOS)) {
		return nil
	}
	set, err := gallery.ParseEncryptionSetID("encryptionSet", setID)
	v.Encryption = []gallery.DiskEncryption{{LUN: gallery.LUNOS, Set: set}}
	return err
}
