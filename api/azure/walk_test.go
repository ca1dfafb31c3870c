package azure

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"loggia/api/apitest"
	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/internal/steady"
)

// stranger is a principal without a role. If foreign is set, it belongs to another tenant.
type stranger struct {
	foreign bool
	asked   []string
}

func (*stranger) Verify(context.Context, string) (authn.Principal, error) {
	return authn.Principal{ID: "00000000-0000-4000-8000-000000000001", Name: "stranger", AppID: "app"}, nil
}

func (s *stranger) Check(_ context.Context, action, scope string) error {
	s.asked = append(s.asked, action+" at "+scope)
	return &gallery.Error{Kind: gallery.ErrForbidden, Message: "no"}
}

func (s *stranger) Sees(_ context.Context, sub gallery.SubscriptionID) bool {
	return !s.foreign && sub != "secret"
}
func (*stranger) Permissions(context.Context, string) []rbac.Permission { return nil }
func (*stranger) ReachBelow(context.Context, string, string) rbac.Reach { return nil }
func (*stranger) Is(context.Context, string) bool                       { return false }

// nothing is a service that panics on any call except those that list what the caller may see.
type nothing struct {
	groupService
	lockService
	diagnosticService
}

func (nothing) Barrier(context.Context, string) (time.Duration, bool, error) { return 0, false, nil }
func (nothing) Fresh(context.Context, gallery.GalleryRef) error              { return nil }
func (nothing) Subscriptions(context.Context) ([]gallery.Subscription, error) {
	return []gallery.Subscription{{ID: "secret"}}, nil
}
func (nothing) Subscription(context.Context, gallery.SubscriptionID) (gallery.Subscription, error) {
	return gallery.Subscription{}, nil
}
func (nothing) Tenants(context.Context) ([]gallery.Tenant, error) {
	return []gallery.Tenant{{ID: "secret"}}, nil
}
func (nothing) Locations(context.Context) ([]gallery.Region, error)  { return nil, nil }
func (nothing) RegionRows(context.Context) ([]gallery.Region, error) { return nil, nil }
func (nothing) Operation(context.Context, gallery.SubscriptionID, gallery.OperationID) (resource.Operation, error) {
	return resource.Operation{Operation: gallery.Operation{ID: "o", Resource: "secret", Principal: "another"}}, nil
}

// isConsumerRoute selects the views of shared galleries. TestSharingMatrix in testing/e2e checks who may read them.
func isConsumerRoute(r route) bool {
	return r.path == resourceGraphPath || strings.HasPrefix(r.path, sharedGalleriesPath) || strings.HasPrefix(r.path, communityGalleriesPath)
}

func walker(s *stranger) http.Handler {
	return Handler(Options{Services: Services{Reads: nothing{}, Directory: nothing{}, Resources: nothing{}, Activity: nothing{}},
		Access: s, Verifier: s, Router: apitest.Router{URL: "https://x"},
		Clock: steady.System{}, Log: slog.New(slog.DiscardHandler)})
}

// A principal without a role reaches no use case and learns nothing on any route (S1, S2).
func TestEveryRouteRefuses(t *testing.T) {
	for _, route := range (&handler{}).routes() {
		path := strings.NewReplacer("{scope}", "subscriptions/s", "{version}", "1.0.0").Replace(route.path)
		for strings.Contains(path, "{") {
			a, b := strings.Index(path, "{"), strings.Index(path, "}")
			path = path[:a] + "x" + path[b+1:]
		}
		for _, foreign := range []bool{false, true} {
			s := &stranger{foreign: foreign}
			w := httptest.NewRecorder()
			walker(s).ServeHTTP(w, httptest.NewRequest(route.method, path+"?api-version=2025-12-03", strings.NewReader("{}")))
			body, _ := io.ReadAll(w.Body)
			name := route.method + " " + path
			switch {
			case strings.Contains(string(body), "secret"):
				t.Errorf("%s (foreign %v) leaks: %s", name, foreign, body)
			case foreign && strings.Contains(route.path, "{sub}") && w.Code != http.StatusNotFound:
				t.Errorf("%s by a foreigner: %d %s", name, w.Code, body)
			case isConsumerRoute(route) && w.Code == http.StatusBadRequest: // no such region, or no query
			case route.open && w.Code != http.StatusOK && w.Code != http.StatusForbidden && w.Code != http.StatusNotFound:
				t.Errorf("%s (foreign %v): %d %s", name, foreign, w.Code, body)
			case !route.open && !(foreign && strings.Contains(route.path, "{sub}")) && (w.Code != http.StatusForbidden || len(s.asked) == 0):
				t.Errorf("%s (foreign %v): %d, asked %q: %s", name, foreign, w.Code, s.asked, body)
			}
			if w.Code >= 500 {
				t.Errorf("%s: %d %s", name, w.Code, body)
			}
		}
	}
}
