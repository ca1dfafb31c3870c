package armid

import (
	"strings"

	"loggia/gallery"
)

// The fixed segments that determine the structure of an id.
const (
	segSubscriptions = "subscriptions"
	segGroups        = "resourceGroups"
	segProviders     = "providers"
	segLocations     = "locations"
	segRegister      = "register"
	segUnregister    = "unregister"

	nsResources     = "Microsoft.Resources"
	nsAuthorization = "Microsoft.Authorization"

	sharedGalleries    = "SharedGalleries"
	communityGalleries = "CommunityGalleries"
)

// roots are the valid first segments. SharedGalleries and CommunityGalleries are not resources: they name a gallery for
// its consumers, whichever subscription it is in.
var roots = table(segSubscriptions, segProviders, "tenants", sharedGalleries, communityGalleries)

// outsideResources reports whether the ids below root name something other than resources.
func outsideResources(root string) bool {
	return root == sharedGalleries || root == communityGalleries
}

// types are the canonical spellings of types and actions. Some clients compare these case-sensitively. Unknown types
// keep the case of the request.
var types = table(
	segSubscriptions, segGroups, segProviders, segLocations, segRegister, segUnregister, "resources", "tagNames", "tagValues",
	"galleries", "images", "versions", "applications", "scripts", "inVMAccessControlProfiles",
	"softDeletedArtifactTypes", "artifacts", "share",
	"sharedGalleries", "communityGalleries", "sharedGallerySubscriptions", "tenantLevelSharedGallerySubscriptions", "accept", "reject",
	"capsOperations", "usages", "vmSizes", "skus", "publishers",
	"snapshots", "disks", "diskEncryptionSets", "associatedResources", "diskAccesses", "virtualMachines",
	"virtualMachineScaleSets", "beginGetAccess", "endGetAccess",
	"roleAssignments", "roleDefinitions", "denyAssignments", "permissions", "locks", "providerOperations", "policyAssignments",
	"deployments", "operations", "operationResults", "operationStatuses", "validate", "cancel", "whatIf", "exportTemplate", "tags", "links",
	"eventtypes", "eventcategories", "values",
	"storageAccounts", "userAssignedIdentities",
)

// sharedTypes are the spellings below SharedGalleries and CommunityGalleries.
var sharedTypes = table("Images", "Versions")

var namespaces = table(
	"Microsoft.Compute", nsAuthorization, nsResources, "Microsoft.Insights", "Microsoft.ResourceGraph", "Microsoft.Features",
	"Microsoft.Storage", "Microsoft.Network", "Microsoft.KeyVault", "Microsoft.ManagedIdentity",
	"Microsoft.Management", "Microsoft.Support",
	"Loggia.Cluster", "Loggia.Identity",
)

// extends reports whether resources of a type can be attached to any scope.
func extends(namespace, kind string) bool {
	return namespace == nsAuthorization || namespace == nsResources && (kind == "tags" || kind == "links")
}

func table(words ...string) map[string]string {
	t := make(map[string]string, len(words))
	for _, w := range words {
		t[fold(w)] = w
	}
	return t
}

func spell(t map[string]string, s string) string {
	if known, ok := t[fold(s)]; ok {
		return known
	}
	return s
}

func spellType(root, s string) string {
	if known, ok := sharedTypes[fold(s)]; ok && outsideResources(root) {
		return known
	}
	return spell(types, s)
}

// spellName normalizes a name. Namespaces and regions get their canonical spelling, and subscription UUIDs are
// lower-cased. Other names stay as they are.
func spellName(kind, name string) string {
	switch kind {
	case segProviders:
		return spell(namespaces, name)
	case segLocations:
		return string(gallery.NormalizeRegion(name))
	case segSubscriptions:
		if lower := fold(name); gallery.ValidID(lower) {
			return lower
		}
	}
	return name
}

// fold converts an id to lower case.
func fold(s string) string { return strings.ToLower(s) }
