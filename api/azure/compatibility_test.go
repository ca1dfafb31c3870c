package azure

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/api/azure/schema"
)

const (
	deploymentPath    = deploymentsPath + "/{deployment}"
	subDeploymentPath = subDeploymentsPath + "/{deployment}"

	invitationPath       = subPath + compute + "/locations/{location}/sharedGallerySubscriptions/{owner}/sharedGalleries/{name}"
	tenantInvitationPath = compute + "/locations/{location}/tenantLevelSharedGallerySubscriptions/{owner}/sharedGalleries/{name}"
	noInvitations        = "share invitations are not supported: a share takes effect at once"
)

// azureOperations lists the operations of Azure's gallery API and related APIs, with notes on how Loggia differs. The
// test checks the list against the route table.
var azureOperations = []struct{ method, path, note string }{
	{"GET", subPath + "/providers/Microsoft.Compute/galleries", ""},
	{"GET", groupPath + "/providers/Microsoft.Compute/galleries", ""},
	{"GET", galleryPath, "`$select=Permissions`, `$expand=SharingProfile/Groups,SharingStatus`"},
	{"PUT", galleryPath, ""},
	{"PATCH", galleryPath, ""},
	{"DELETE", galleryPath, "synchronous"},
	{"POST", galleryPath + "/share", "Add also converts a private gallery; see [Sharing](../guide/15-sharing.md)"},
	{"GET", galleryPath + "/images", ""},
	{"GET", galleryPath + "/images/{image}", ""},
	{"PUT", galleryPath + "/images/{image}", ""},
	{"PATCH", galleryPath + "/images/{image}", ""},
	{"DELETE", galleryPath + "/images/{image}", "synchronous"},
	{"GET", galleryPath + "/images/{image}/versions", "numeric order"},
	{"GET", galleryPath + "/images/{image}/versions/{version}", "`$expand=ReplicationStatus` reports each replica"},
	{"PUT", galleryPath + "/images/{image}/versions/{version}", "the operation succeeds only after every region is Completed"},
	{"PATCH", galleryPath + "/images/{image}/versions/{version}", ""},
	{"DELETE", galleryPath + "/images/{image}/versions/{version}", "takes effect immediately in every region connected to the leader"},
	{"GET", galleryPath + "/applications", ""},
	{"GET", galleryPath + "/applications/{image}", ""},
	{"PUT", galleryPath + "/applications/{image}", ""},
	{"PATCH", galleryPath + "/applications/{image}", ""},
	{"DELETE", galleryPath + "/applications/{image}", ""},
	{"GET", galleryPath + "/applications/{image}/versions", ""},
	{"GET", galleryPath + "/applications/{image}/versions/{version}", "`$expand=ReplicationStatus`"},
	{"PUT", galleryPath + "/applications/{image}/versions/{version}", "packages are fetched once, and replicated like disks"},
	{"PATCH", galleryPath + "/applications/{image}/versions/{version}", ""},
	{"DELETE", galleryPath + "/applications/{image}/versions/{version}", ""},
	{"GET", subPath + "/providers/Microsoft.Compute/locations/{location}/capsOperations/{operation}", "served by any node, with current `percentComplete`, `details` and region states"},
	{"GET", galleryPath + "/softDeletedArtifactTypes/images/artifacts/{image}/versions",
		"`consumptionEndTime` (2026-03-03) is the time of deletion, because a soft-deleted version cannot be used"},
	{"GET", galleryPath + "/softDeletedArtifactTypes/applications/artifacts/{image}/versions", "an extension of Loggia"},
	{"PUT", galleryPath + "/inVMAccessControlProfiles/{profile}", ""},
	{"PUT", galleryPath + "/scripts/{name}", ""},
	{"GET", sharedGalleriesPath, "`sharedTo=tenant`; reads of shared and community galleries use the newest api-version if they name none"},
	{"GET", sharedGalleriesPath + "/{name}", ""},
	{"GET", sharedGalleriesPath + "/{name}/images", ""},
	{"GET", sharedGalleriesPath + "/{name}/images/{image}", ""},
	{"GET", sharedGalleriesPath + "/{name}/images/{image}/versions", ""},
	{"GET", sharedGalleriesPath + "/{name}/images/{image}/versions/{version}", "also `latest`; `imageState` (2026-03-03) is always Active"},
	{"POST", invitationPath + "/accept", noInvitations},
	{"POST", invitationPath + "/reject", noInvitations},
	{"POST", tenantInvitationPath + "/accept", noInvitations},
	{"POST", tenantInvitationPath + "/reject", noInvitations},
	{"GET", communityGalleriesPath + "/{name}", ""},
	{"GET", communityGalleriesPath + "/{name}/images", ""},
	{"GET", communityGalleriesPath + "/{name}/images/{image}", ""},
	{"GET", communityGalleriesPath + "/{name}/images/{image}/versions", ""},
	{"GET", communityGalleriesPath + "/{name}/images/{image}/versions/{version}", "also `latest`; `imageState` (2026-03-03) is always Active"},
	{"POST", resourceGraphPath, "only the query of `az sig list-community`"},
	{"GET", subPath + "/providers/Microsoft.Compute/locations/{location}/usages", ""},
	{"GET", subPath + "/providers/Microsoft.Compute/diskEncryptionSets", ""},
	{"GET", groupPath + "/providers/Microsoft.Compute/diskEncryptionSets", ""},
	{"GET", encryptionSetPath, ""},
	{"PUT", encryptionSetPath, "returns before the regions have tried the key; see [encryption](../operations/encryption.md)"},
	{"PATCH", encryptionSetPath, ""},
	{"DELETE", encryptionSetPath, ""},
	{"GET", encryptionSetPath + "/associatedResources", ""},
	{"GET", subPath + "/providers/Microsoft.Compute/snapshots", ""},
	{"GET", groupPath + "/providers/Microsoft.Compute/snapshots", ""},
	{"GET", snapshotPath, ""},
	{"PUT", snapshotPath, "Import, Copy and CopyStart; upload local files with `loggia upload`"},
	{"PATCH", snapshotPath, ""},
	{"DELETE", snapshotPath, ""},
	{"POST", snapshotPath + "/beginGetAccess", "synchronous; returns a SAS URL for a fixed VHD (add `format=raw` for a raw image)"},
	{"POST", snapshotPath + "/endGetAccess", ""},
	{"GET", subPath + compute + "/disks", ""},
	{"GET", groupPath + compute + "/disks", ""},
	{"GET", groupPath + compute + "/disks/{name}", ""},
	{"PUT", groupPath + compute + "/disks/{name}", "Upload, Empty, FromImage, Copy and Import; see [Managed disks](../platforms/managed-disks.md)"},
	{"PATCH", groupPath + compute + "/disks/{name}", ""},
	{"DELETE", groupPath + compute + "/disks/{name}", ""},
	{"POST", diskPath + "/beginGetAccess", "Read, or Write for a page-blob upload"},
	{"POST", diskPath + "/endGetAccess", "finishes an upload"},
	{"GET", subPath + compute + "/images", ""},
	{"GET", groupPath + compute + "/images", ""},
	{"GET", groupPath + compute + "/images/{name}", ""},
	{"PUT", groupPath + compute + "/images/{name}", "from managed disks, snapshots or a URL"},
	{"PATCH", groupPath + compute + "/images/{name}", ""},
	{"DELETE", groupPath + compute + "/images/{name}", ""},
	{"GET", authority + "/roleAssignments", "`atScope()`, `principalId eq`, `assignedTo()`"},
	{"GET", authority + "/roleAssignments/{id}", ""},
	{"PUT", authority + "/roleAssignments/{id}", ""},
	{"DELETE", authority + "/roleAssignments/{id}", ""},
	{"GET", authority + "/roleDefinitions", "`roleName eq`, `type eq`"},
	{"GET", authority + "/roleDefinitions/{id}", ""},
	{"PUT", authority + "/roleDefinitions/{id}", "custom roles"},
	{"DELETE", authority + "/roleDefinitions/{id}", ""},
	{"GET", authority + "/permissions", ""},
	{"GET", authority + "/locks", "`atScope()`"},
	{"GET", authority + "/locks/{name}", ""},
	{"PUT", authority + "/locks/{name}", "see [Locks](../guide/13-retention.md#locks)"},
	{"DELETE", authority + "/locks/{name}", ""},
	{"GET", scopeSegment + "/providers/Microsoft.Insights/diagnosticSettings", ""},
	{"GET", scopeSegment + "/providers/Microsoft.Insights/diagnosticSettings/{name}", ""},
	{"PUT", scopeSegment + "/providers/Microsoft.Insights/diagnosticSettings/{name}", "subscription or root scope; destinations are configured by the operator"},
	{"DELETE", scopeSegment + "/providers/Microsoft.Insights/diagnosticSettings/{name}", ""},
	{"GET", subPath + "/providers/Microsoft.Insights/eventtypes/management/values", "no Started events; see [Activity log](../operations/activity-log.md)"},
	{"GET", subPath + "/resourceGroups", ""},
	{"GET", groupPath, ""},
	{"HEAD", groupPath, ""},
	{"PUT", groupPath, ""},
	{"PATCH", groupPath, ""},
	{"DELETE", groupPath, "cascades"},
	{"GET", subPath + "/resources", "`$filter` by name, type, group, location, tag"},
	{"GET", groupPath + "/resources", ""},
	{"GET", deploymentsPath, "ordered by name; `$filter` by `provisioningState`"},
	{"GET", deploymentPath, ""},
	{"HEAD", deploymentPath, ""},
	{"PUT", deploymentPath, "inline templates only; see [Templates](../platforms/templates.md#differences-from-azure)"},
	{"DELETE", deploymentPath, "synchronous"},
	{"POST", deploymentPath + "/validate", "synchronous"},
	{"POST", deploymentPath + "/whatIf", "synchronous; no `Ignore` entries"},
	{"POST", deploymentPath + "/cancel", ""},
	{"POST", deploymentPath + "/exportTemplate", "masks the values of secure parameters"},
	{"GET", deploymentPath + "/operationStatuses/{run}", ""},
	{"GET", deploymentPath + "/operations", "includes those of nested deployments"},
	{"GET", deploymentPath + "/operations/{operation}", ""},
	{"GET", shortDeploymentPath + "/operations", ""},
	{"GET", shortDeploymentPath + "/operations/{operation}", ""},
	{"GET", subDeploymentsPath, "ordered by name; `$filter` by `provisioningState`"},
	{"GET", subDeploymentPath, ""},
	{"HEAD", subDeploymentPath, ""},
	{"PUT", subDeploymentPath, "Incremental mode only; see [Templates](../platforms/templates.md#differences-from-azure)"},
	{"DELETE", subDeploymentPath, "synchronous"},
	{"POST", subDeploymentPath + "/validate", "synchronous"},
	{"POST", subDeploymentPath + "/whatIf", "synchronous; no `Ignore` entries"},
	{"POST", subDeploymentPath + "/cancel", ""},
	{"POST", subDeploymentPath + "/exportTemplate", "masks the values of secure parameters"},
	{"GET", subDeploymentPath + "/operationStatuses/{run}", ""},
	{"GET", subDeploymentPath + "/operations", "includes those of nested deployments"},
	{"GET", subDeploymentPath + "/operations/{operation}", ""},
	{"POST", groupPath + "/exportTemplate", "synchronous; JSON only; see [Templates](../platforms/templates.md#exporting-a-resource-group)"},
	{"GET", tagsPath, ""},
	{"PUT", tagsPath, ""},
	{"PATCH", tagsPath, "Merge, Replace, Delete"},
	{"DELETE", tagsPath, ""},
	{"GET", "/subscriptions", "only subscriptions in which the caller has a role"},
	{"GET", subPath, ""},
	{"GET", subPath + "/locations", ""},
	{"GET", "/tenants", ""},
	{"GET", "/providers", ""},
	{"GET", "/providers/{namespace}", ""},
	{"GET", subPath + "/providers", ""},
	{"GET", subPath + "/providers/{namespace}", ""},
	{"POST", subPath + "/providers/{namespace}/register", "all providers are always registered"},
}

// operationsTable generates the table of operations for the compatibility page.
func operationsTable(t *testing.T) string {
	served := map[string]bool{}
	for _, r := range (&handler{}).routes() {
		served[r.method+" "+r.path] = true
	}
	var paths []string
	methods, notes := map[string][]string{}, map[string][]string{}
	for _, op := range azureOperations {
		if methods[op.path] == nil {
			paths = append(paths, op.path)
		}
		method := op.method
		if !served[op.method+" "+op.path] {
			method += " (not yet)"
		}
		delete(served, op.method+" "+op.path)
		methods[op.path] = append(methods[op.path], method)
		if op.note != "" {
			notes[op.path] = append(notes[op.path], op.method+": "+op.note)
		}
	}
	var b strings.Builder
	b.WriteString("## Operations\n\n| operations | notes |\n|---|---|\n")
	for _, path := range paths {
		fmt.Fprintf(&b, "| %s `%s` | %s |\n", strings.Join(methods[path], ", "), path, strings.Join(notes[path], ". "))
	}
	for left := range served {
		t.Errorf("%s is served and not in the list of operations", left)
	}
	return b.String()
}

const preface = "<!-- Generated by `make docs`. Do not edit. -->\n\n" + `# Azure compatibility

This page lists the Azure operations and fields that Loggia supports. Unless a note says otherwise, it returns the responses that
unmodified Azure clients expect. Operations marked *not yet* return 404.

See [Azure clients](../platforms/azure.md) for their set-up, and [Tested with](tested-with.md) for those that were run.

`

func TestCompatibilityPage(t *testing.T) {
	want := preface + operationsTable(t) + fieldsTable()
	file := filepath.Join("..", "..", "docs", "reference", "azure-compatibility.md")
	if os.Getenv("LOGGIA_GOLDEN") == "new" {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil || string(got) != want {
		t.Errorf("docs/reference/azure-compatibility.md is out of date (%v); LOGGIA_GOLDEN=new go test ./api/azure regenerates it", err)
	}
}

func fieldsTable() string { return schema.Page() }
