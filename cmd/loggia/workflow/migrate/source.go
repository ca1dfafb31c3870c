package migrate

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/gallery"
)

// The api-versions of the calls. From 2025-03-03 on, a new definition gets a security type that its source may lack.
const (
	galleryAPI    = "2024-03-03"
	diskAPI       = "2023-04-02"
	lockAPI       = "2020-05-01"
	assignmentAPI = "2022-04-01"
)

// resource is the envelope of an ARM resource.
type resource[P any] struct {
	ID, Name, Location string
	Tags               map[string]string
	Properties         P
}

type sourceGallery struct {
	resource[struct {
		Description      string
		SharingProfile   struct{ Permissions string }
		SoftDeletePolicy struct{ IsSoftDeleteEnabled bool }
	}]
	Identity struct{ Type string }
}

// definition keeps its properties undecoded, because the destination accepts them in the same form.
type definition resource[map[string]json.RawMessage]

// property decodes one property of a definition. It returns the zero value if that is missing or of another type.
func property[T any](d definition, name string) (value T) {
	_ = json.Unmarshal(d.Properties[name], &value)
	return value
}

func (d definition) securityType() string {
	return strings.ToLower(v1.Image{Features: property[[]v1.Feature](d, "features")}.Feature("SecurityType").Value)
}

type sourceVersion struct {
	resource[versionProperties]
	number gallery.Version
}

type versionProperties struct {
	ProvisioningState string
	PublishingProfile struct {
		TargetRegions           []sourceTarget
		TargetExtendedLocations []json.RawMessage
		ReplicaCount            int
		StorageAccountType      string
		ReplicationMode         string
		ExcludeFromLatest       bool
		EndOfLifeDate           *time.Time
		PublishedDate           time.Time
	}
	StorageProfile struct {
		OSDiskImage    sourceDisk
		DataDiskImages []sourceDisk
	}
	SafetyProfile     struct{ AllowDeletionOfReplicatedLocations, BlockDeletionBeforeEndOfLife bool }
	SecurityProfile   struct{ UEFISettings map[string]any }
	ReplicationStatus struct {
		Summary []struct{ Region, State string }
	}
}

type sourceDisk struct {
	LUN, SizeInGB int
	HostCaching   string
}

type sourceTarget struct {
	Name                  string
	RegionalReplicaCount  int
	StorageAccountType    string
	ExcludeFromLatest     *bool
	AdditionalReplicaSets []json.RawMessage
	Encryption            struct {
		OSDiskImage struct {
			DiskEncryptionSetID string
			SecurityProfile     struct{ ConfidentialVMEncryptionType string }
		}
		DataDiskImages []struct {
			LUN                 int
			DiskEncryptionSetID string
		}
	}
}

func regionName(name string) string { return string(gallery.NormalizeRegion(name)) }

// encryptionSet returns the id of the customer-managed key of a disk in this region, or "".
func (t sourceTarget) encryptionSet(lun int) string {
	if lun == gallery.LUNOS {
		return t.Encryption.OSDiskImage.DiskEncryptionSetID
	}
	for _, d := range t.Encryption.DataDiskImages {
		if d.LUN == lun {
			return d.DiskEncryptionSetID
		}
	}
	return ""
}

// versions lists the versions of a definition, highest first.
func (a *Azure) versions(ctx context.Context, d definition) ([]sourceVersion, error) {
	all, err := list[sourceVersion](ctx, a, link(d.ID+"/versions", galleryAPI))
	for i := 0; err == nil && i < len(all); i++ {
		if all[i].number, err = gallery.ParseVersion(all[i].Name); err != nil {
			err = fmt.Errorf("%.80q: %w", all[i].Name, err)
		}
	}
	slices.SortFunc(all, func(a, b sourceVersion) int { return b.number.Compare(a.number) })
	return all, err
}

// expand reads a part of a version that lists omit. The API takes one part per request.
func (a *Azure) expand(ctx context.Context, v sourceVersion, part string) (versionProperties, error) {
	var out resource[versionProperties]
	err := a.get(ctx, link(v.ID, galleryAPI)+"&$expand="+part, &out)
	return out.Properties, err
}

// usable reports whether the version has been provisioned. It stays usable during an update.
func (v sourceVersion) usable() bool {
	return slices.Contains([]string{"succeeded", "updating", "migrating"}, strings.ToLower(v.Properties.ProvisioningState))
}

func (v sourceVersion) targets() []sourceTarget {
	if targets := v.Properties.PublishingProfile.TargetRegions; len(targets) > 0 {
		return targets
	}
	return []sourceTarget{{Name: v.Location}}
}

func (v sourceVersion) excludedIn(t sourceTarget) bool {
	return *cmp.Or(t.ExcludeFromLatest, &v.Properties.PublishingProfile.ExcludeFromLatest)
}

// disks returns the OS disk and the data disks, in LUN order.
func (v sourceVersion) disks() []sourceDisk {
	storage := v.Properties.StorageProfile
	storage.OSDiskImage.LUN = gallery.LUNOS
	all := append([]sourceDisk{storage.OSDiskImage}, storage.DataDiskImages...)
	slices.SortFunc(all, func(a, b sourceDisk) int { return a.LUN - b.LUN })
	return all
}

// hasCustomerKey does not rely on the storage profile, which may be incomplete in a list entry.
func (v sourceVersion) hasCustomerKey() bool {
	return slices.ContainsFunc(v.targets(), func(t sourceTarget) bool {
		for _, d := range t.Encryption.DataDiskImages {
			if d.DiskEncryptionSetID != "" {
				return true
			}
		}
		return t.encryptionSet(gallery.LUNOS) != ""
	})
}

// hasConfidentialDisk reports whether the OS disk's content is encrypted with a key that only Azure's confidential VMs get.
func (v sourceVersion) hasConfidentialDisk() bool {
	return slices.ContainsFunc(v.targets(), func(t sourceTarget) bool {
		kind := t.Encryption.OSDiskImage.SecurityProfile.ConfidentialVMEncryptionType
		return strings.EqualFold(kind, "EncryptedWithPmk") || strings.EqualFold(kind, "EncryptedWithCmk")
	})
}

// exportRegion returns a region with a complete replica, preferably the version's location. A disk can be created only there.
func (v sourceVersion) exportRegion(status versionProperties) (best sourceTarget, found bool) {
	for _, t := range v.targets() {
		for _, s := range status.ReplicationStatus.Summary {
			complete := regionName(s.Region) == regionName(t.Name) && strings.EqualFold(s.State, "Completed")
			if complete && (!found || regionName(t.Name) == regionName(v.Location)) {
				best, found = t, true
			}
		}
	}
	return best, found
}

// identity differs for a version that was deleted and published again under the same number.
func (v sourceVersion) identity() string {
	return fingerprint(v.ID + " " + v.Properties.PublishingProfile.PublishedDate.UTC().Format(time.RFC3339))
}

// fingerprint shortens a resource id. Azure does not keep the case of ids.
func fingerprint(id string) string {
	sum := sha256.Sum256([]byte(strings.ToLower(id)))
	return hex.EncodeToString(sum[:10])
}

// selectVersions returns the usable versions that --latest selects: the highest count, or all for 0, and those that are
// latest in a region. It also returns the names of the latter. all is sorted, highest first.
func selectVersions(all []sourceVersion, count int) (selected []sourceVersion, latest map[string]bool) {
	latest = map[string]bool{}
	resolved := map[string]bool{}
	for _, v := range all {
		if !v.usable() {
			continue
		}
		for _, t := range v.targets() {
			if region := regionName(t.Name); !resolved[region] && !v.excludedIn(t) {
				// While a version is being updated, it may not have arrived yet, and the next one may still be latest.
				resolved[region] = strings.EqualFold(v.Properties.ProvisioningState, "Succeeded")
				latest[v.Name] = true
			}
		}
		if count == 0 || len(selected) < count || latest[v.Name] {
			selected = append(selected, v)
		}
	}
	return selected, latest
}
