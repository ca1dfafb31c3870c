package azure_test

import (
	"log/slog"
	"net/http/httptest"
	"strings"
	"testing"

	"loggia/api/apitest"
	"loggia/api/authn"
	"loggia/api/azure"
	"loggia/api/resource"
	"loggia/internal/steady"
	"loggia/testing/harness/memservice"
)

// The CLI takes status 204 to mean that there was no such lock.
func TestRepeatedDeletionOfALockKeepsItsStatus(t *testing.T) {
	c := memservice.New(t)
	operator, _ := authn.From(c.Operator)
	h := azure.Handler(azure.Options{Services: c.ForARM(), Access: c.Rights.Access, Verifier: anyToken(operator), Router: apitest.Router{},
		Clock: steady.System{}, Log: slog.Default()})
	for _, step := range []struct {
		method, key string
		status      int
	}{{"PUT", "a", 201}, {"DELETE", "b", 200}, {"DELETE", "b", 200}, {"DELETE", "c", 204}} {
		r := httpRequest(step.method, memservice.Subscription.Scope()+"/providers/Microsoft.Authorization/locks/l",
			strings.NewReader(`{"properties": {"level": "CanNotDelete"}}`))
		r.URL.RawQuery = "api-version=2016-09-01"
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r.WithContext(resource.WithCaller(r.Context(), resource.Caller{RequestID: step.key})))
		if w.Code != step.status {
			t.Errorf("%+v: %d %s", step, w.Code, w.Body)
		}
	}
}
