//go:build unix

package migrate

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/cmd/loggia/workflow/publish"
	"loggia/gallery"
)

const (
	testSubscription = "00000000-0000-0000-0000-000000000001"
	testGroup        = "/subscriptions/" + testSubscription + "/resourceGroups/g"
	testGallery      = testGroup + "/providers/Microsoft.Compute/galleries/prod"
	testDisks        = testGroup + "/providers/Microsoft.Compute/disks/"
	testVersion      = testGallery + "/images/debian/versions/1.0.0"
)

// documents is a server that stores JSON by path. It plays Azure or the destination; testing/e2e uses real clusters.
type documents struct {
	*httptest.Server
	mu      sync.Mutex
	byPath  map[string]object
	writes  []string // as METHOD and the last element of the path
	refused string   // the request that is forbidden, in the same form
}

func newDocuments(t *testing.T) *documents {
	d := &documents{byPath: map[string]object{}}
	d.Server = httptest.NewTLSServer(d)
	t.Cleanup(d.Close)
	return d
}

func (d *documents) put(id, text string) {
	document := object{"id": id, "name": path.Base(id)}
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		panic(err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.byPath[id] = document
}

func (d *documents) refuse(request string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.refused = request
}

func (d *documents) written() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return strings.Join(d.writes, ", ")
}

func (d *documents) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	d.mu.Lock()
	defer d.mu.Unlock()
	id := r.URL.Path
	fail := func(kind gallery.Kind) {
		status, e := v1.FromError(&gallery.Error{Kind: kind, Message: "says the server"})
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(v1.ErrorBody{Error: e})
	}
	if r.Method != http.MethodGet && path.Base(id) != "plan" {
		d.writes = append(d.writes, r.Method+" "+path.Base(id))
	}
	w.Header().Set("Content-Type", "application/json")
	response, found := d.byPath[id]
	switch {
	case d.refused == r.Method+" "+path.Base(id):
		fail(gallery.ErrForbidden)
		return
	case r.Method == http.MethodPut:
		_ = json.NewDecoder(r.Body).Decode(&response)
		response["id"], response["name"], d.byPath[id] = id, path.Base(id), response
	case path.Base(id) == "plan":
		response = object{"location": "west", "targetRegions": []object{{"name": "west", "replicaCount": 1}}}
	case r.Method == http.MethodDelete:
		delete(d.byPath, id)
	case r.Method == http.MethodPost || found:
	case slices.Contains([]string{"images", "versions", "deleted-versions", "applications", "disks", "locks"}, path.Base(id)):
		var children []object
		for _, child := range slices.Sorted(maps.Keys(d.byPath)) {
			if path.Dir(child) == id {
				children = append(children, d.byPath[child])
			}
		}
		response = object{"value": children}
	default:
		fail(gallery.ErrNotFound)
		return
	}
	_ = json.NewEncoder(w).Encode(response)
}

// installAz makes a script the only program in PATH.
func installAz(t *testing.T, script string) {
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	if err := os.WriteFile(filepath.Join(dir, "az"), []byte("#!/bin/sh\n"+script), 0o700); err != nil {
		t.Fatal(err)
	}
}

// newMigration returns the migration of a gallery with one definition and no version to an empty cluster.
func newMigration(t *testing.T) (m Migration, azure, here *documents) {
	azure, here = newDocuments(t), newDocuments(t)
	azure.put(testGallery, `{"location": "West Europe", "properties": {"description": "Ours"}}`)
	azure.put(testGallery+"/images/debian", `{"properties": {"osType": "Linux"}}`)
	here.put("/v1/status", `{"leader": "n1", "region": "west", "regions": [{"name": "west"}]}`)

	ca := filepath.Join(t.TempDir(), "ca.pem") // all servers of httptest have the same certificate
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: azure.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("REQUESTS_CA_BUNDLE", ca)
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	installAz(t, `echo '{"endpoints": {"resourceManager": "`+azure.URL+`"}, "accessToken": "t"}'`)
	a, err := Connect(t.Context(), testSubscription, "test")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Close)
	cl, err := client.New(client.Options{Addresses: []string{here.URL}, CACert: ca, Token: "t"})
	if err != nil {
		t.Fatal(err)
	}
	return Migration{Options: Options{ResourceGroup: "g", Gallery: "prod"}, Azure: a, Publisher: publish.Publisher{Client: cl},
		Note: t.Logf}, azure, here
}

func addVersion(azure *documents, id string) {
	azure.put(id, `{"location": "westeurope", "properties": {"provisioningState": "Succeeded",
		"replicationStatus": {"summary": [{"region": "West Europe", "state": "Completed"}]}}}`)
}

func planned(t *testing.T, m Migration) *Plan {
	t.Helper()
	p, err := m.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func checkActions(t *testing.T, p *Plan, want ...string) {
	t.Helper()
	var got []string
	for _, item := range p.Items {
		got = append(got, fmt.Sprint(item.Action, " ", item.Name))
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q; %v", got, want, p.Err())
	}
}

func TestPlanWritesNothingAndListsWhatIsLeftBehind(t *testing.T) {
	m, azure, here := newMigration(t)
	m.Latest = 1
	azure.put(testGallery, `{"identity": {"type": "UserAssigned"}, "properties": {"sharingProfile": {"permissions": "Community"}}}`)
	azure.put(testGallery+"/applications/agent", `{}`)
	azure.put(testGallery+"/images/debian", `{"properties": {"endOfLifeDate": "2001-01-01T00:00:00Z", "novelty": 1}}`)
	addVersion(azure, testVersion)
	addVersion(azure, testGallery+"/images/debian/versions/1.10.0")
	azure.put(testGallery+"/images/debian/versions/2.0.0", `{"properties": {"provisioningState": "Failed"}}`)
	azure.refuse("GET roleAssignments")

	p := planned(t, m)
	checkActions(t, p, "create prod", "create prod/debian", "skip prod/debian/2.0.0", "create prod/debian/1.10.0")
	got := fmt.Sprint(p.NotCarried)
	for _, want := range []string{"sharing (Community)", "the managed identity", "[prod/agent]", "[prod (no permission to list them)]",
		"end-of-life date that has passed", "the property novelty", "versions beyond --latest 1 [prod/debian/1.0.0]"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in %s", want, got)
		}
	}
	if got := azure.written() + here.written(); got != "" {
		t.Errorf("the plan wrote: %s", got)
	}
}

func TestRefusedPlans(t *testing.T) {
	for want, change := range map[string]func(*Migration, *documents){
		"read gallery other":         func(m *Migration, _ *documents) { m.Gallery = "other" },
		"list the definitions":       func(_ *Migration, azure *documents) { azure.refuse("GET images") },
		`"mars" is not a region`:     func(m *Migration, _ *documents) { m.Regions = map[string][]string{"westeurope": {"mars"}} },
		`gallery is not in "eastus"`: func(m *Migration, _ *documents) { m.Regions = map[string][]string{"eastus": {"west"}} },
		"under the CanNotDelete lock": func(_ *Migration, azure *documents) {
			azure.put(testGroup+"/providers/Microsoft.Authorization/locks/keep", `{"properties": {"level": "CanNotDelete"}}`)
		},
	} {
		m, azure, _ := newMigration(t)
		addVersion(azure, testVersion)
		change(&m, azure)
		if _, err := m.Plan(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestVersionDeletedHereIsNotCopiedAgain(t *testing.T) {
	m, azure, here := newMigration(t)
	addVersion(azure, testVersion)
	here.put("/v1/galleries/prod", `{"description": "Ours"}`)
	here.put("/v1/activity", `{"value": [{"operation": "Microsoft.Compute/galleries/images/versions/delete", "resourceId": "`+testVersion+`"}]}`)
	checkActions(t, planned(t, m), "exists prod", "create prod/debian", "skip prod/debian/1.0.0")

	here.refuse("GET activity")
	if _, err := m.Plan(t.Context()); !errors.Is(err, gallery.ErrForbidden) || !strings.Contains(err.Error(), "--copy-deleted") {
		t.Errorf("without the activity log: %v", err)
	}
	m.CopyDeleted = true
	checkActions(t, planned(t, m), "exists prod", "create prod/debian", "create prod/debian/1.0.0")
}

func TestRunContinuesAfterAFailedDefinition(t *testing.T) {
	m, azure, here := newMigration(t)
	addVersion(azure, testVersion)
	azure.put(testGallery+"/images/ubuntu", `{}`)
	here.refuse("PUT debian")
	p := planned(t, m)
	if err := m.Run(t.Context(), p); !errors.Is(err, gallery.ErrForbidden) || !strings.HasPrefix(err.Error(), "prod/debian: ") {
		t.Errorf("got %v", err)
	}
	checkActions(t, p, "created prod", "failed prod/debian", "skip prod/debian/1.0.0", "created prod/ubuntu")
	if got := here.written(); got != "PUT prod, PUT debian, PUT ubuntu" || azure.written() != "" {
		t.Errorf("wrote %q here and %q in Azure", got, azure.written())
	}
}

func TestTemporaryDiskOfAFailedExportIsDeleted(t *testing.T) {
	m, azure, _ := newMigration(t)
	addVersion(azure, testVersion)
	azure.refuse("POST beginGetAccess")
	p := planned(t, m)
	if err := m.Run(t.Context(), p); !errors.Is(err, gallery.ErrForbidden) || len(p.Leftovers) > 0 {
		t.Errorf("got %v, and left %v", err, p.Leftovers)
	}
	checkActions(t, p, "created prod", "created prod/debian", "failed prod/debian/1.0.0")
	disk := path.Base(p.Items[2].TemporaryDisks[0].ID)
	if got, want := azure.written(), "PUT "+disk+", POST beginGetAccess, POST endGetAccess, DELETE "+disk; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestLaterRunDeletesOnlyItsOwnLeftovers(t *testing.T) {
	m, azure, here := newMigration(t)
	here.put("/v1/galleries/prod/images/debian/retention", `{}`)
	m.CopyDeleted = true // the destination has no activity log
	name := temporaryDiskName(testVersion, gallery.LUNOS)
	disk := fmt.Sprintf(`{"tags": {%q: %q}, "properties": {"creationData": {"galleryImageReference": {"id": %q}}}}`,
		diskTag, fingerprint(testGallery), testVersion)
	azure.put(testDisks+name, disk)
	azure.put(testDisks+"copy-with-the-same-tags", disk)

	azure.refuse("DELETE " + name)
	p := planned(t, m)
	if err := m.Run(t.Context(), p); !strings.Contains(fmt.Sprint(err), "still in Azure") || !slices.Equal(p.Leftovers, []string{testDisks + name}) {
		t.Errorf("got %v, and left %v", err, p.Leftovers)
	}
	azure.refuse("")
	if err := m.Run(t.Context(), planned(t, m)); err != nil || len(planned(t, m).Leftovers) > 0 {
		t.Errorf("the second run: %v", err)
	}
	if got := azure.written(); strings.Contains(got, "copy") {
		t.Errorf("wrote %s", got)
	}
}

func TestConnectExplainsFailuresOfAz(t *testing.T) {
	for script, want := range map[string]string{
		"echo 'Please log in' >&2; exit 1": "Please log in; check az login",
		"echo hush":                        "did not print the expected JSON",
		`echo '{"endpoints": {"resourceManager": "http://127.0.0.1"}}'`: "not an https URL",
	} {
		installAz(t, script)
		_, err := Connect(t.Context(), testSubscription, "test")
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "hush") {
			t.Errorf("%s: got %s, want %q", script, got, want)
		}
	}
	t.Setenv("PATH", t.TempDir())
	for subscription, want := range map[string]string{testSubscription: "az is not in PATH", "prod": "must be the id"} {
		if _, err := Connect(t.Context(), subscription, "test"); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", subscription, err, want)
		}
	}
}

func TestNamesMustFitIntoURLs(t *testing.T) {
	for flag, o := range map[string]Options{
		"--resource-group":           {ResourceGroup: "a/b", Gallery: "prod"},
		"--temporary-resource-group": {ResourceGroup: "g", Gallery: "prod", TemporaryGroup: ".."},
		"--gallery":                  {ResourceGroup: "g"},
		"--to-gallery":               {ResourceGroup: "g", Gallery: "prod", ToGallery: "a?b"},
	} {
		if err := o.Check(); !strings.HasPrefix(fmt.Sprint(err), flag+": ") {
			t.Errorf("%+v: got %v, want an error about %s", o, err, flag)
		}
	}
	if err := (Options{ResourceGroup: "my images (old)", Gallery: "prod"}).Check(); err != nil {
		t.Error(err)
	}
}
