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
	if read && strings.Contains(rule.Pattern, "/disks/{lun}/") {
		audit.Download(r.Context(), resourceType, t.Scope)
		return
	}
	// An upload changes no resource until a version or a snapshot uses it, and an estimate is a dry run.
	write := r.Method != http.MethodGet && r.Method != http.MethodHead && !read &&
		!strings.HasPrefix(rule.Pattern, "/v1/uploads") && !strings.HasSuffix(rule.Pattern, "/estimate")
	audit.Attempt(r.Context(), operation, t.Scope, write)
}
