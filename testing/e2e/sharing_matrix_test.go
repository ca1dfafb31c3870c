//go:build full

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"loggia/api/v1"
	"loggia/transfer/wire"
)

// The scopes of the publisher, outermost first. A role covers its own level and those after it.
const (
	levelSubscription = iota
	levelGallery
	levelImage
	levelVersion
)

// matrixVerbs states what each role may do, independently of the role definitions.
var matrixVerbs = map[string][]string{
	"Owner": {"read", "write", "share"}, "Contributor": {"read", "write"}, "Reader": {"read"},
	"Compute Gallery Sharing Admin": {"share"},
}

type matrixPrincipal struct {
	name, token string
	own         v1.Subscription // through which it browses; of its own tenant
	role        string          // on the publisher's resources
	level       int
	readsOwn    bool // has a reading role on all of own
	recipient   bool // is a reader in the subscription that the gallery gets shared with
}

type matrixRoute struct {
	method, path, body string
	// A private route needs a verb at a level. The other verbs are "shared", "community", "operate" and "never".
	verb  string
	level int
	// listed is what a list contains exactly if the resource at the level is visible. A list needs only its parent.
	listed string
}

type sharingMatrix struct {
	*arm                // as the operator
	publisher, consumer v1.Subscription
	scopes              [4]string
}

func (m *sharingMatrix) subscription(name, tenant string) v1.Subscription {
	if tenant == "" {
		tenant = m.want(200, "", "POST", "/v1/acl/tenants", v1.Tenant{Name: name}).body["id"].(string)
	}
	made := m.want(200, "", "POST", "/v1/acl/subscriptions", v1.Subscription{Name: name, Tenant: tenant})
	return v1.Subscription{ID: made.body["id"].(string), Tenant: tenant}
}

func (m *sharingMatrix) principals() []matrixPrincipal {
	sibling, outside := m.subscription("sibling", m.consumer.Tenant), m.subscription("outside", "")
	all := []matrixPrincipal{{name: "anonymous", own: outside}}
	add := func(p matrixPrincipal, role, scope string) {
		name := fmt.Sprint("p", len(all))
		m.want(200, "", "POST", "/v1/acl/principals", v1.PrincipalRequest{Kind: "ServicePrincipal", Name: name, Tenant: p.own.Tenant})
		if role != "" {
			m.want(200, "", "POST", "/v1/acl/assignments", v1.AssignmentRequest{Principal: name, Role: role, Scope: scope})
		}
		p.token = m.want(200, "", "POST", "/v1/tokens", v1.TokenRequest{Name: name, Principal: name}).body["secret"].(string)
		all = append(all, p)
	}
	for role, verbs := range matrixVerbs {
		for level, scope := range m.scopes {
			name := fmt.Sprintf("%s at level %d", role, level)
			add(matrixPrincipal{name: name, own: m.publisher, role: role, level: level,
				readsOwn: level == levelSubscription && slices.Contains(verbs, "read")}, role, scope)
			add(matrixPrincipal{name: "guest " + name, own: outside, role: role, level: level}, role, scope)
		}
	}
	theirs := "/subscriptions/" + m.consumer.ID
	add(matrixPrincipal{name: "colleague", own: m.publisher}, "", "")
	add(matrixPrincipal{name: "consumer", own: m.consumer, readsOwn: true, recipient: true}, "Owner", theirs)
	add(matrixPrincipal{name: "consumer in a group", own: m.consumer, recipient: true}, "Reader", theirs+"/resourceGroups/rg")
	add(matrixPrincipal{name: "consumer of one resource", own: m.consumer}, "Reader",
		theirs+"/resourceGroups/rg/providers/Microsoft.Compute/galleries/x")
	add(matrixPrincipal{name: "consumer without a role", own: m.consumer}, "", "")
	add(matrixPrincipal{name: "sibling", own: sibling, readsOwn: true}, "Owner", "/subscriptions/"+sibling.ID)
	add(matrixPrincipal{name: "outsider", own: outside, readsOwn: true}, "Owner", "/subscriptions/"+outside.ID)
	return all
}

func (m *sharingMatrix) routes(names map[string]string) (all []matrixRoute) {
	const version, tags = "/images/base/versions/1.0.0", `{"tags":{"changed":"yes"}}`
	add := func(method, path, body, verb string, level int, listed string) {
		all = append(all, matrixRoute{method, path, body, verb, level, listed})
	}
	var noChunks bytes.Buffer
	if err := wire.NewWriter(&noChunks).End(); err != nil {
		m.t.Fatal(err)
	}
	content := func(gallery, verb string) {
		add("GET", gallery+version+"/disks/os/tree", "", verb, levelVersion, "")
		add("GET", gallery+version+"/disks/os/content/disk.raw", "", verb, levelVersion, "")
		add("GET", gallery+version+"/boot-hints", "", verb, levelVersion, "")
		add("GET", gallery+version+"/urls", "", verb, levelVersion, "")
		add("POST", gallery+version+"/disks/os/frames", noChunks.String(), verb, levelVersion, "")
		add("POST", gallery+version+"/disks/os/links", noChunks.String(), verb, levelVersion, "")
	}
	content("/v1/galleries/hush", "read")
	for _, gallery := range []string{"/v1/galleries/hush", m.scopes[levelGallery]} {
		for level, path := range map[int]string{levelGallery: "", levelImage: "/images/base", levelVersion: version} {
			add("GET", gallery+path, "", "read", level, "")
			add("PATCH", gallery+path, tags, "write", level, "")
		}
		add("GET", gallery+"/images", "", "read", levelImage, `"base"`)
		add("GET", gallery+"/images/base/versions", "", "read", levelVersion, "1.0.0")
		add("DELETE", gallery+version, "", "write", levelVersion, "")
	}
	add("POST", m.scopes[levelGallery]+"/share", `{"operationType":"Reset"}`, "share", levelGallery, "")
	for kind, name := range names {
		native := "/v1/galleries/" + kind + ":" + name
		azure := "/subscriptions/OWN/providers/Microsoft.Compute/locations/a/" + kind + "Galleries/" + name
		content(native, kind)
		add("GET", azure, "", kind, levelGallery, "")
		for _, gallery := range []string{native, azure} {
			add("GET", gallery+"/images", "", kind, levelImage, `"base"`)
			add("GET", gallery+"/images/base", "", kind, levelImage, "")
			add("GET", gallery+"/images/base/versions", "", kind, levelVersion, "1.0.0")
			add("GET", gallery+version, "", kind, levelVersion, "")
		}
		add("GET", "/v1/catalog/"+kind, "", kind, levelVersion, name)
		add("GET", native+version+"/status", "", "never", 0, "")
		add("DELETE", native+version, "", "never", 0, "")
	}
	add("POST", "/providers/Microsoft.ResourceGraph/resources",
		`{"query":"communitygalleryresources| where type == 'microsoft.compute/locations/communitygalleries' "}`,
		"community", levelGallery, names["community"])
	add("GET", "/v1/reports", "", "operate", 0, "")
	add("PUT", "/v1/regions/a/restriction", "", "operate", 0, "")
	return all
}

// expect is the model. It returns the status with the error code, and whether a consumer route shows its resource.
func (m *sharingMatrix) expect(p matrixPrincipal, r matrixRoute, state string) (outcome string, visible bool) {
	pick := func(native, azure string) string {
		if strings.HasPrefix(r.path, "/v1/") {
			return native
		}
		return azure
	}
	shared := r.verb == "community" && (state == "community" || state == "quarantined") ||
		r.verb == "shared" && (state == "subscription" && p.recipient || state == "tenant" && p.own.Tenant == m.consumer.Tenant)
	visible = shared && (state != "quarantined" || r.level != levelVersion)
	granted := slices.Contains(matrixVerbs[p.role], r.verb) && p.level <= r.level
	catalog := r.listed != "" && !strings.Contains(r.path, "/images")
	switch {
	case p.token == "":
		return pick("401 Unauthenticated", "401 AuthenticationFailed"), false
	case r.verb == "read" && r.listed != "" && (granted || !strings.HasPrefix(r.path, "/v1/") && slices.Contains(matrixVerbs[p.role], "read")):
		return "200 ", granted // a list has the rows that the role covers; ARM also returns an empty one
	case visible, catalog, shared && r.listed != "", granted && r.verb == "read":
		return "200 ", visible
	case granted:
		return "412 PreconditionFailed", false
	case r.verb == "shared" && !p.readsOwn:
		return pick("404 NotFound", "403 AuthorizationFailed"), false
	case r.verb == "shared", r.verb == "community":
		return pick("404 NotFound", "404 ResourceNotFound"), false
	case p.role == "" && p.own != m.publisher:
		return pick("403 Forbidden", "404 SubscriptionNotFound"), false
	}
	return pick("403 Forbidden", "403 AuthorizationFailed"), false
}

// check sends one cell. A write that should be allowed carries a stale etag, so only a wrongly allowed one has an effect.
func (m *sharingMatrix) check(p matrixPrincipal, r matrixRoute, state string) error {
	want, visible := m.expect(p, r, state)
	url := m.base + strings.Replace(r.path, "OWN", p.own.ID, 1) + "?api-version=" + armVersion + "&subscription=" + m.publisher.ID
	request, err := http.NewRequestWithContext(m.t.Context(), r.method, url, strings.NewReader(r.body))
	if err != nil {
		return err
	}
	if strings.HasSuffix(r.path, ".raw") {
		request.Header.Set("Range", "bytes=0-511")
		want = strings.Replace(want, "200", "206", 1)
	}
	if p.token != "" {
		request.Header.Set("Authorization", "Bearer "+p.token)
	}
	if strings.HasPrefix(want, "412") {
		request.Header.Set("If-Match", `"1"`)
	}
	response, err := m.http.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	var failure v1.ErrorBody
	if err == nil && response.StatusCode >= 400 {
		err = json.Unmarshal(body, &failure)
	}
	text := strings.ToLower(string(body))
	switch got := fmt.Sprint(response.StatusCode, " ", failure.Error.Code); {
	case got != want:
		return fmt.Errorf("got %s, want %s: %.300q", got, want, body)
	case r.listed != "" && got == "200 " && strings.Contains(string(body), r.listed) != visible:
		return fmt.Errorf("want listed=%v: %s", visible, body)
	case r.verb == "community" && (strings.Contains(text, "hush") || strings.Contains(text, m.publisher.ID)),
		(r.verb == "community" || r.verb == "shared") && strings.Contains(text, "confidential"):
		return fmt.Errorf("reveals private data: %s", body)
	}
	return err
}

// etags changes whenever one of the publisher's resources does.
func (m *sharingMatrix) etags() (all string) {
	for _, id := range m.scopes[levelGallery:] {
		all += m.want(200, "", "GET", id, nil).header.Get("ETag")
	}
	return all
}

// TestSharingMatrix compares principal × scope × sharing state × route with a model, over HTTP on both APIs.
func TestSharingMatrix(t *testing.T) {
	c := startDev(t, "a")
	m := &sharingMatrix{arm: newARM(t, c, "a"), publisher: v1.Subscription{ID: c.vars["LOGGIA_SUBSCRIPTION"], Tenant: c.vars["LOGGIA_TENANT"]}}
	m.token = c.vars["LOGGIA_TOKEN"]
	m.consumer = m.subscription("consumer", "")
	c.ok(t, "resource-group", "create", "confidential")
	c.ok(t, "gallery", "create", "hush", "-g", "confidential")
	c.ok(t, "image", "create", "hush/base", "--os-type", "Linux", "--publisher", "contoso") // public; defaults to the gallery's name
	disk := image(t, filepath.Join(t.TempDir(), "disk"), 4, 1)
	id := read[v1.Version](t, c.user, "publish", disk, "hush/base/1.0.0", "-g", "confidential", "--tag", "k=confidential").ID
	c.ok(t, "app", "create", "hush/confidential", "--os-type", "Linux")
	gallery, _, _ := strings.Cut(id, "/images/")
	m.scopes = [4]string{"/subscriptions/" + m.publisher.ID, gallery, gallery + "/images/base", id}
	principals := m.principals()
	names := map[string]string{"shared": m.publisher.ID + "-HUSH", "community": "unknown"}

	cells := 0
	verify := func(state string) {
		before := m.etags()
		for _, r := range m.routes(names) {
			for _, p := range principals {
				cells++
				if err := m.check(p, r, state); err != nil {
					t.Errorf("%s: %s %s as %s: %v", state, r.method, r.path, p.name, err)
					break
				}
			}
		}
		if m.etags() != before {
			t.Errorf("%s: a refused request changed a resource", state)
		}
	}
	verify("private")
	c.ok(t, "share", "add", "hush", "--tenant-ids", m.consumer.Tenant, "--subscription-ids", m.consumer.ID)
	verify("tenant")
	c.ok(t, "share", "remove", "hush", "--tenant-ids", m.consumer.Tenant)
	verify("subscription")
	c.ok(t, "share", "reset", "hush")
	converted := m.want(200, "", "PATCH", gallery, `{"properties":{"sharingProfile":{"permissions":"Community","communityGalleryInfo":
		{"publisherUri":"https://example.org","publisherContact":"a@example.org","eula":"terms","publicNamePrefix":"contoso"}}}}`)
	names["community"] = converted.at("properties.sharingProfile.communityGalleryInfo.publicNames").([]any)[0].(string)
	verify("not enabled")
	m.succeeds(m.want(202, "", "POST", gallery+"/share", `{"operationType":"EnableCommunity","groups":[]}`))
	verify("community")
	public := "/CommunityGalleries/" + names["community"] + "/Images/base/Versions/1.0.0"
	c.ok(t, "community", "quarantine", public, "--details", "confidential")
	verify("quarantined")
	c.ok(t, "share", "reset", "hush")
	c.ok(t, "community", "dismiss", public)
	verify("reset")
	t.Logf("%d cells", cells)
}
