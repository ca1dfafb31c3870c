package azure

import (
	"net/http"

	"loggia/gallery"
)

const (
	subPath      = "/subscriptions/{sub}"
	groupPath    = subPath + "/resourceGroups/{group}"
	compute      = "/providers/Microsoft.Compute"
	galleryPath  = groupPath + compute + "/galleries/{gallery}"
	snapshotPath = groupPath + compute + "/snapshots/{name}"
	authority    = scopeSegment + "/providers/Microsoft.Authorization"
	tagsPath     = scopeSegment + "/providers/Microsoft.Resources/tags/default"

	galleryAction    = "Microsoft.Compute/galleries"
	assignmentAction = "Microsoft.Authorization/roleAssignments"
	roleAction       = "Microsoft.Authorization/roleDefinitions"
	groupAction      = "Microsoft.Resources/subscriptions/resourceGroups"
)

// routes returns the table of all ARM routes. Any other path gives 404.
func (h *handler) routes() []route {
	get := http.MethodGet
	put := http.MethodPut
	patch := http.MethodPatch
	post := http.MethodPost
	del := http.MethodDelete
	table := []route{
		{method: get, path: "/subscriptions", open: true, do: h.listSubscriptions},
		{method: get, path: "/tenants", open: true, do: h.listTenants},
		{method: get, path: "/providers", open: true, do: h.listProviders},
		{method: get, path: "/providers/{namespace}", open: true, do: h.getProvider},
		{method: get, path: subPath, open: true, do: h.getSubscription},
		{method: get, path: subPath + "/locations", open: true, do: h.listLocations},
		{method: get, path: subPath + "/providers", open: true, do: h.listProviders},
		{method: get, path: subPath + "/providers/{namespace}", open: true, do: h.getProvider},
		{method: post, path: subPath + "/providers/{namespace}/register", open: true, do: h.getProvider},
		{method: get, path: subPath + "/resources", action: groupAction + "/resources/read", filtered: true, do: h.listResources},
		{method: get, path: groupPath + "/resources", action: groupAction + "/resources/read", filtered: true, do: h.listResources},

		{method: http.MethodHead, path: groupPath, action: groupAction + "/read", do: h.headGroup},

		{
			method: get,
			path:   encryptionSetPath + "/associatedResources",
			action: "Microsoft.Compute/diskEncryptionSets/read",
			do:     h.listEncryptionSetUsers,
		},
		{
			method: get,
			path:   subPath + compute + "/locations/{location}/usages",
			action: "Microsoft.Compute/locations/usages/read",
			do:     h.listUsages,
		},

		{method: get, path: subPath + compute + "/locations/{location}/capsOperations/{operation}", open: true, do: h.getOperation},

		{method: get, path: authority + "/roleAssignments", action: assignmentAction + "/read", do: h.listAssignments},
		{method: get, path: authority + "/roleAssignments/{id}", action: assignmentAction + "/read", do: h.getAssignment},
		{method: put, path: authority + "/roleAssignments/{id}", action: assignmentAction + "/write", write: true, do: h.putAssignment},
		{method: del, path: authority + "/roleAssignments/{id}", action: assignmentAction + "/delete", write: true, do: h.deleteAssignment},
		{method: get, path: authority + "/roleDefinitions", action: roleAction + "/read", do: h.listRoles},
		{method: get, path: authority + "/roleDefinitions/{id}", action: roleAction + "/read", do: h.getRole},
		{method: put, path: authority + "/roleDefinitions/{id}", action: roleAction + "/write", write: true, do: h.putRole},
		{method: del, path: authority + "/roleDefinitions/{id}", action: roleAction + "/delete", write: true, do: h.deleteRole},
		{method: get, path: authority + "/permissions", open: true, do: h.listPermissions},

		{method: get, path: activityPath, open: true, do: h.listActivity},
		h.groupExportRoute(),
		h.softDeletedRoute(imageArtifact),
		h.softDeletedRoute(applicationArtifact),

		{method: get, path: tagsPath, action: "Microsoft.Resources/tags/read", do: h.getTags},
		{method: put, path: tagsPath, action: "Microsoft.Resources/tags/write", write: true, do: h.changeTags},
		{method: patch, path: tagsPath, action: "Microsoft.Resources/tags/write", write: true, do: h.changeTags},
		{method: del, path: tagsPath, action: "Microsoft.Resources/tags/delete", write: true, do: h.changeTags},
	}
	table = append(table, h.sharingRoutes()...)
	table = append(table, h.lockRoutes()...)
	table = append(table, h.diagnosticRoutes()...)
	table = append(table, h.accessRoutes(gallery.PlainSnapshot, snapshotPath)...)
	table = append(table, h.accessRoutes(gallery.ManagedDisk, diskPath)...)
	table = append(table, h.deploymentRoutes()...)
	for _, k := range h.kinds() {
		table = append(table, k.routes()...)
	}
	return table
}
