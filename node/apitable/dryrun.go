package apitable

import (
	"net/http"
	"slices"

	"loggia/api/authz"
	"loggia/api/resource"
)

// withDryRun lists the routes that POST /v1/dry-runs may call. Such a route submits one command, has no other effect
// before that, and changes only rows that node/dryrun describes.
var withDryRun = []string{
	"putGallery", "patchGallery", "deleteGallery",
	"putImage", "patchImage", "deleteImage", "putRetention", "deleteRetention",
	"putMirror", "syncMirror", "deleteMirror",
	"putVersion", "publishFile", "patchVersion", "deleteVersion", "discardFailedImport", "restoreVersion", "purgeVersion",
	"pauseVersion", "resumeVersion", "revokeVersion", "undoRevocation", "reportVersion", "deleteSignature", "createDownloadURL",
	"putChannel", "rollbackChannel", "deleteChannel",
	"startRollout", "pauseRollout", "resumeRollout", "promoteRollout", "abortRollout",
	"createFeed", "rotateFeed", "deleteFeed",
	"addHost", "patchHost", "deleteHost", "pinHost", "unpinHost", "retryHost", "createHostJoinToken", "revokeHostJoinToken",
	"createToken", "revokeToken", "createPrincipal", "patchPrincipal", "deletePrincipal", "joinGroup", "leaveGroup",
	"createSecret", "deleteSecret", "putFederatedCredential", "deleteFederatedCredential",
	"createAssignment", "unassignRole", "deleteAssignment",
	"putLimit", "deleteLimit",
}

// HasDryRun reports whether POST /v1/dry-runs accepts the route.
func (r Route) HasDryRun() bool { return slices.Contains(withDryRun, r.ID) }

func (h Handlers) dryRuns() []Route {
	return []Route{{
		Pattern:  "POST /v1/dry-runs",
		ID:       "dryRun",
		Summary:  "Show what a write would do, without doing it",
		Mode:     Read,
		At:       authz.ByHandler,
		NoChange: true,
		Handler:  jsonInOut(h.DryRuns.Run),
	}}
}

// refuseDryRuns keeps dry runs away from a route that does not support them.
func (m *Mux) refuseDryRuns(route Route, next http.Handler) http.Handler {
	if route.HasDryRun() {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if resource.IsDryRun(r.Context()) {
			w.Header().Set(resource.NoDryRunHeader, "true")
			m.o.Router.Refuse(w, r, resource.ErrNoDryRun)
			return
		}
		next.ServeHTTP(w, r)
	})
}
