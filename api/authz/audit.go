package authz

import (
	"cmp"
	"net/http"
	"strings"

	"loggia/api/audit"
)

// noteAttempt tells the activity log what a request is about to do.
func noteAttempt(rule *Rule, names Names, r *http.Request) {
	t := rule.At(names, r)
	operation := cmp.Or(t.Action, rule.Action, "Loggia.Cluster/requests/action")
	if strings.HasPrefix(r.PathValue("i"), "@") {
		operation = strings.Replace(operation, images, applications, 1)
	}
	resourceType, read := strings.CutSuffix(operation, "/read")
	if read && strings.Contains(rule.Path, "/disks/{lun}/") {
		audit.Download(r.Context(), resourceType, t.Scope)
		return
	}
	write := r.Method != http.MethodGet && r.Method != http.MethodHead && !read && !rule.NoChange
	audit.Attempt(r.Context(), operation, t.Scope, write)
}
