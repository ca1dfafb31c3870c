package azure

import (
	"maps"
	"slices"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
)

const (
	noConfidentialVMs = "Loggia does not encrypt the guest state of confidential VMs"
	noEdgeZones       = "Loggia has no edge zones; add the site as a region"
	onlyVersions      = "only image versions can be encrypted, with targetRegions[].encryption"

	extendedTargetsPath = "properties.publishingProfile.targetExtendedLocations"
)

// unsupportedDiskSettings promise a protection that snapshots and disks do not have.
var unsupportedDiskSettings = []struct{ path, reason string }{
	{"properties.encryption.diskEncryptionSetId", onlyVersions},
	{"properties.encryptionSettingsCollection", onlyVersions},
	{"properties.securityProfile.secureVMDiskEncryptionSetId", noConfidentialVMs},
	{"properties.diskAccessId", "Loggia has no private endpoints"},
	{"extendedLocation", noEdgeZones},
}

const (
	securityTypePath   = "properties.securityProfile.securityType"
	encryptionTypePath = "properties.encryption.type"
)

// promisesCustomerKey is false for the platform key, which clients send when the user chose nothing.
func promisesCustomerKey(tree schema.Tree) bool {
	kind := text(tree, encryptionTypePath)
	return kind != "" && !strings.EqualFold(kind, "EncryptionAtRestWithPlatformKey")
}

func promisesEncryptedGuest(tree schema.Tree) bool {
	return strings.Contains(strings.ToLower(text(tree, securityTypePath)), "encrypted")
}

// refuseDiskProtection rejects the unsupported settings of a snapshot or disk.
func refuseDiskProtection(tree schema.Tree) error {
	for _, s := range unsupportedDiskSettings {
		if requested(member(tree, s.path)) {
			return unsupported(s.path, s.reason)
		}
	}
	if promisesEncryptedGuest(tree) {
		return unsupported(securityTypePath, noConfidentialVMs)
	}
	if promisesCustomerKey(tree) {
		return unsupported(encryptionTypePath, onlyVersions)
	}
	return nil
}

// hideDiskProtection removes the unsupported settings that an earlier release stored.
func hideDiskProtection(tree schema.Tree) {
	for _, s := range unsupportedDiskSettings {
		set(tree, s.path, "")
	}
	if promisesEncryptedGuest(tree) {
		set(tree, securityTypePath, "")
	}
	if promisesCustomerKey(tree) {
		set(tree, "properties.encryption", "")
	}
}

// requested reports whether a JSON value asks for anything. Clients send empty objects and false for unused settings.
func requested(value any) bool {
	switch v := value.(type) {
	case map[string]any:
		return slices.ContainsFunc(slices.Collect(maps.Values(v)), requested)
	case []any:
		return slices.ContainsFunc(v, requested)
	}
	return value != nil && value != "" && value != false
}

func unsupported(at, reason string) error {
	return fault.At(fault.InvalidParameter, at, "The value of %s is not supported: %s. Omit it.", at, reason)
}
