package respond

import (
	"net/http/httptest"
	"strings"
	"testing"

	v1 "loggia/api/v1"
)

func TestAnEmptyScopeIsRefusedFromEveryClient(t *testing.T) {
	for _, agent := range []string{"loggia/0.6.0", "Go-http-client/2.0", "curl/8.14.1", ""} {
		r := httptest.NewRequest("POST", "/", strings.NewReader(`{"principal":"ci","role":"Reader","scope":""}`))
		r.Header.Set("User-Agent", agent)
		if Decode(httptest.NewRecorder(), r, new(v1.AssignmentRequest)) == nil {
			t.Errorf("an empty scope from %q was accepted", agent)
		}
	}
}
