package apitable

import (
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"

	"loggia/api/authz"
)

func TestTable(t *testing.T) {
	seen := map[string]bool{}
	var public []string
	for _, r := range (Handlers{}).Table() {
		if seen[r.Pattern] || seen[r.ID] || r.ID == "" || r.Summary == "" {
			t.Errorf("%s (%q) is listed twice, or lacks an id or a summary", r.Pattern, r.ID)
		}
		seen[r.Pattern], seen[r.ID] = true, true
		verbs := []string{"read", "write", "delete", "action"}
		if strings.HasPrefix(r.Pattern, "GET ") {
			verbs = verbs[:1]
		}
		if r.Action != "" && !slices.Contains(verbs, path.Base(r.Action)) {
			t.Errorf("%s: the action %q must end in one of %v", r.Pattern, r.Action, verbs)
		}
		for key := range strings.FieldsSeq(r.Params) {
			if _, ok := Parameters[key]; !ok {
				t.Errorf("%s: add %q to Parameters", r.Pattern, key)
			}
		}
		if r.Public() {
			public = append(public, r.Pattern)
		}
	}
	if want := []string{"POST /v1/agent/join", "GET /v1/login", "POST /v1/join"}; !slices.Equal(public, want) {
		t.Errorf("routes without a permission check: got %q, want %q", public, want)
	}
}

func TestIncompleteRouteDoesNotStart(t *testing.T) {
	handler := noBody(func(*http.Request) error { return nil })
	for want, route := range map[string]Route{
		"no scope": {Pattern: "GET /v1/x", Mode: Local, Action: "x/read", Handler: handler},
		"no mode":  {Pattern: "GET /v1/x", Action: "x/read", At: authz.Root, Handler: handler},
	} {
		t.Run(want, func(t *testing.T) {
			defer func() {
				if got, _ := recover().(string); !strings.Contains(got, want) {
					t.Errorf("got panic %q", got)
				}
			}()
			NewMux(Options{Guard: authz.New(nil, nil, nil)}).Register([]Route{route})
		})
	}
}
