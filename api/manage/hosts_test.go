package manage_test

import (
	"context"
	"encoding/json"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"

	"loggia/api/authn"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/apitable"
	"loggia/testing/harness/memservice"
)

const definition = `{"osType":"Linux","osState":"Generalized","hyperVGeneration":"V2","architecture":"x64","publisher":"p","offer":"o","sku":"`

// hostsFixture has the images g/i, g/i2 and g2/i, each with version 1.0.0.
type hostsFixture struct {
	*memservice.Cluster
	t        *testing.T
	operator caller
	g        string // the id of gallery g
}

func newHostsFixture(t *testing.T) hostsFixture {
	c := memservice.New(t)
	f := hostsFixture{Cluster: c, t: t, operator: newCaller(c.Operator, t, c)}
	for _, image := range []string{"g/images/i", "g/images/i2", "g2/images/i"} {
		f.addImage(image)
	}
	f.g = c.Machine.View().Gallery(gallery.GalleryRef{Subscription: memservice.Subscription, Gallery: "g"}).Scope()
	return f
}

func (f hostsFixture) addImage(path string) {
	g, image, _ := strings.Cut(path, "/images/")
	f.operator(200, "PUT /galleries/"+g, `{}`)
	f.operator(200, "PUT /galleries/"+path, definition+image+`"}`)
	f.operator(200, "PUT /galleries/"+path+"/versions/1.0.0", `{"disks":[{"lun":-1,"disk":"`+string(f.UploadDisk("north"))+`"}]}`)
}

func (f hostsFixture) token(response string) string {
	var host v1.Host
	f.Must(nil, json.Unmarshal([]byte(response), &host))
	return host.Token
}

func (f hostsFixture) asHost(response string) caller {
	f.t.Helper()
	p, err := f.Rights.WithHosts().Verify(f.t.Context(), f.token(response))
	f.Must(nil, err)
	return newCaller(authn.With(f.t.Context(), p), f.t, f.Cluster)
}

// withActions returns a caller whose custom role has the actions at a scope.
func (f hostsFixture) withActions(scope string, actions ...string) context.Context {
	name := uuid.NewString()
	f.Must(f.Roles.PutRoleDefinition(f.Operator, gallery.RoleDefinition{ID: gallery.RoleID(name), Tenant: memservice.Tenant, Name: name,
		Permissions: []gallery.Permission{{Actions: actions}}, AssignableScopes: []string{memservice.Subscription.Scope()}}, resource.Write{}))
	return f.As("", name, scope)
}

func TestHostReadsOnlyItsScope(t *testing.T) {
	f := newHostsFixture(t)
	added := f.operator(200, "POST /hosts", `{"name":"h","scope":["G/I"]}`, `"g/i"`, `"new"`)
	host := f.asHost(added)
	for _, path := range []string{"", "/versions", "/versions/latest", "/versions/1.0.0/signatures", "/channels"} {
		host(200, "GET /galleries/g/images/i"+path, "")
		host(403, "GET /galleries/g/images/i2"+path, "")
		host(403, "GET /galleries/g2/images/i"+path, "", "outside the scope of host h")
	}
	host(200, "GET /acl/me", "", "host h")
	if _, err := f.Rights.Verify(t.Context(), f.token(added)); gallery.KindOf(err) != gallery.ErrUnauthenticated {
		t.Errorf("ARM, feeds and the console accept the credential: %v", err)
	}
	if got := f.operator(200, "GET /hosts/h", "") + f.operator(200, "GET /hosts", ""); strings.Contains(got, "token") {
		t.Errorf("a read shows the credential: %s", got)
	}
	if got := f.operator(200, "GET /acl/principals", "") + f.operator(200, "GET /tokens", ""); strings.Contains(got, "host") {
		t.Errorf("the host is listed as a principal or token: %s", got)
	}

	f.operator(200, "PATCH /hosts/h", `{"scope":["g2"]}`)
	host(403, "GET /galleries/g/images/i", "")
	host(200, "GET /galleries/g2/images/i", "")
	rotated := f.asHost(f.operator(200, "PATCH /hosts/h", `{"rotate":true}`))
	host(401, "GET /galleries/g2/images/i", "")
	rotated(200, "GET /galleries/g2/images/i", "")
	f.operator(204, "DELETE /hosts/h", "")
	f.operator(200, "POST /hosts", `{"name":"h","scope":["g2"]}`)
	rotated(401, "GET /galleries/g2/images/i", "")
	if _, err := f.Rights.WithHosts().Verify(t.Context(), f.token(added)); gallery.KindOf(err) != gallery.ErrUnauthenticated {
		t.Errorf("the credential of a deleted host: got %v", err)
	}
}

func TestHostIsRefusedOnAllOtherRoutes(t *testing.T) {
	f := newHostsFixture(t)
	host := f.asHost(f.operator(200, "POST /hosts", `{"name":"h","scope":["g"]}`))
	needed := strings.Fields("syncAgent getIdentity getImage listVersions getVersion listChannels listSignatures " +
		"listBootHints getManifest readFrames presignFrames")
	names, others := strings.NewReplacer("{g}", "g", "{i}", "i", "{v}", "1.0.0", " /v1", " "), regexp.MustCompile(`\{[^}]*\}`)
	for _, route := range (apitable.Handlers{}).Table() {
		if !route.Public() && strings.Contains(route.Pattern, " /v1/") && !slices.Contains(needed, route.ID) {
			host(http.StatusForbidden, others.ReplaceAllString(names.Replace(route.Pattern), "h"), `{}`, "credential of a host")
		}
	}
}

func TestHostScopeDoesNotCoverALaterResource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in which time stands still
		f := newHostsFixture(t)
		ofGallery := f.asHost(f.operator(200, "POST /hosts", `{"name":"a","scope":["g2"]}`))
		ofImage := f.asHost(f.operator(200, "POST /hosts", `{"name":"b","scope":["g2/i"]}`))
		recreate := func(paths ...string) {
			for _, path := range paths {
				f.operator(204, "DELETE /galleries/g2"+path, "")
			}
			f.addImage("g2/images/i")
		}
		recreate("/images/i/versions/1.0.0", "/images/i")
		ofGallery(200, "GET /galleries/g2/images/i", "")
		ofImage(403, "GET /galleries/g2/images/i", "")
		recreate("/images/i/versions/1.0.0", "/images/i", "")
		ofGallery(403, "GET /galleries/g2/images/i", "")
		f.operator(200, "PATCH /hosts/a", `{"labels":{"a":"b"}}`, `"lapsed":["g2"]`)
		f.operator(200, "PATCH /hosts/a", `{"scope":["g2"]}`)
		ofGallery(200, "GET /galleries/g2/images/i", "")
	})
}

func TestNobodyGainsAccessThroughAHost(t *testing.T) {
	f := newHostsFixture(t)
	ctx := f.withActions(memservice.Subscription.Scope(), "Loggia.Fleet/*")
	p, _ := authn.From(ctx)
	f.Must(f.Roles.Assign(f.Operator, gallery.RoleAssignment{Principal: p.ID, Role: "Reader", Scope: f.g + "/images/i"}))
	admin := newCaller(ctx, t, f.Cluster)
	for _, scope := range []string{"g", "g/i2", "g2", "missing"} {
		admin(403, "POST /hosts", `{"name":"own","scope":["g/i","`+scope+`"]}`)
	}
	admin(200, "POST /hosts", `{"name":"own","scope":["g/i"]}`)
	admin(403, "PATCH /hosts/own", `{"scope":["g"]}`)
	admin(200, "PATCH /hosts/own", `{"rotate":true}`, "loggia-token.")

	f.operator(200, "POST /hosts", `{"name":"wide","scope":["g/i","g2"]}`)
	admin(403, "PATCH /hosts/wide", `{"rotate":true}`)
	admin(403, "PATCH /hosts/wide", `{"rotate":true,"scope":["g2"]}`)
	if got := admin(200, "PATCH /hosts/wide", `{"labels":{"a":"b"},"scope":["g2","g/i"]}`); strings.Contains(got, "token") {
		t.Errorf("a change returns the credential: %s", got)
	}
	admin(200, "PATCH /hosts/wide", `{"rotate":true,"scope":["g/i"]}`, "loggia-token.")

	reader := newCaller(f.As("", "Reader", memservice.Subscription.Scope()), t, f.Cluster)
	reader(200, "GET /hosts", "", "own", "wide")
	reader(403, "POST /hosts", `{"name":"x","scope":["g"]}`)
	reader(403, "PATCH /hosts/own", `{"rotate":true}`)
	reader(403, "DELETE /hosts/own", "")
}

func TestHostOfAnotherTenantReadsASharedGallery(t *testing.T) {
	f := newHostsFixture(t)
	sub := f.AddTenant("other")
	owner := newCaller(f.As("other", "Owner", sub.Scope()), t, f.Cluster)
	share := func(g gallery.GalleryName, op gallery.SharingOperation) string {
		ref := gallery.GalleryRef{Subscription: memservice.Subscription, Gallery: g}
		f.Must(f.Galleries.UpdateGallery(f.Operator, ref, resource.Write{}, func(g *gallery.Gallery) error {
			g.Sharing.Mode = gallery.SharingGroups
			return nil
		}))
		f.Must(nil, f.Sharing.ShareGallery(f.Operator, ref,
			gallery.SharingUpdate{Operation: op, Tenants: []gallery.TenantID{f.Machine.View().Subscription(sub).Tenant}}, resource.Write{}))
		return "shared:" + f.Machine.View().Gallery(ref).UniqueName()
	}
	g, g2 := share("g", gallery.ShareAdd), share("g2", gallery.ShareAdd)
	host := f.asHost(owner(200, "POST /hosts", `{"name":"secret-name","scope":["`+g+`/i"]}`))
	host(200, "GET /galleries/"+g+"/images/i/versions/latest", "")
	host(404, "GET /galleries/"+g+"/images/i2/versions/latest", "")
	host(404, "GET /galleries/"+g2+"/images/i/versions/latest", "")
	host(403, "GET /galleries/g/images/i?subscription="+string(memservice.Subscription), "")

	f.report(sub, "secret-name", gallery.HostImage{Follow: g + "/i/latest", Current: "1.0.0"})
	owner(200, "GET /rollouts", "", `"ready":1`)
	publisher := newCaller(f.As("", "Owner", memservice.Subscription.Scope()), t, f.Cluster)
	publisher(200, "GET /galleries/g/images/i/hosts", "", `"hosts":1`)
	publisher(200, "GET /hosts?image=g/i", "", `"total":0`)
	publisher(403, "GET /hosts?subscription="+string(sub), "")
	publisher(403, "GET /rollouts?subscription="+string(sub), "")
	publisher(200, "PUT /galleries/g/images/i/versions/1.0.0/revocation", `{"reason":"bad"}`, `"hosts":{"hosts":1,"current":1`)

	share("g", gallery.ShareRemove)
	host(404, "GET /galleries/"+g+"/images/i", "")
	owner(200, "GET /hosts/secret-name", "", `"lapsed"`)
	owner(404, "POST /hosts", `{"name":"late","scope":["`+g+`"]}`)
	publisher(200, "GET /galleries/g/images/i/hosts", "", `"hosts":0`)
}

func (f hostsFixture) report(sub gallery.SubscriptionID, name string, images ...gallery.HostImage) {
	host := f.Machine.View().Host(gallery.HostRef{Subscription: sub, Name: name})
	f.Apply(&command.HostReports{Changes: []command.HostChange{{Host: host.ID, Contact: time.Now(),
		Report: &command.HostReport{Agent: gallery.HostAgent{Region: "north", Hostname: "private.example"}, Images: images}}}})
}

func TestPipelineSeesOnlyItsGallerysPartOfHosts(t *testing.T) {
	f := newHostsFixture(t)
	f.operator(200, "POST /hosts", `{"name":"both","scope":["g","g2"],"labels":{"ring":"canary"}}`)
	f.operator(200, "POST /hosts", `{"name":"unrelated","scope":["g2"]}`)
	f.report(memservice.Subscription, "both", gallery.HostImage{Follow: "g/i/latest", Current: "1.0.0"},
		gallery.HostImage{Follow: "g2/i/latest", Error: "private error"})
	for _, scope := range []string{f.g, f.g + "/images/i"} {
		pipeline := newCaller(f.withActions(scope, "Microsoft.Compute/galleries/images/channels/write"), t, f.Cluster)
		got := pipeline(200, "GET /hosts?image=g/i/latest&label=ring=canary", "", "both", `"ready":1`) +
			pipeline(200, "GET /rollouts?image=g/i/latest", "", `"ready":1`) + pipeline(200, "GET /rollouts", "", "g/i/latest")
		if strings.Contains(got, "g2") || strings.Contains(got, "private") || strings.Contains(got, "unrelated") {
			t.Errorf("the pipeline sees too much: %s", got)
		}
		for _, path := range []string{"/hosts", "/hosts/both", "/hosts?image=g2/i", "/rollouts?image=g2/i/latest", "/rollouts?image=none/i"} {
			pipeline(403, "GET "+path, "")
		}
	}
	reader := newCaller(f.As("", "Image Publisher", f.g), t, f.Cluster)
	reader(200, "GET /rollouts?image=g/i/latest", "", `"ready":1`)
	reader(403, "GET /hosts?image=g/i/latest", "")
}

func TestRepeatedHostRequestReturnsTheSameCredential(t *testing.T) {
	f := newHostsFixture(t)
	var tokens []string
	for _, request := range [][2]string{{"POST /hosts", `{"name":"h","scope":["g"]}`}, {"PATCH /hosts/h", `{"rotate":true}`}} {
		call := newCaller(resource.WithCaller(f.Operator, resource.Caller{Principal: "operator", RequestID: request[0]}), t, f.Cluster)
		first, second := call(200, request[0], request[1]), call(200, request[0], request[1])
		if f.token(first) != f.token(second) || slices.Contains(tokens, f.token(first)) {
			t.Errorf("%s: got %s, then %s", request[0], first, second)
		}
		f.asHost(second)(200, "GET /galleries/g/images/i", "")
		tokens = append(tokens, f.token(first))
	}
	f.operator(409, "POST /hosts", `{"name":"h","scope":["g"]}`, "already has a host")
}

func TestInvalidHostRequests(t *testing.T) {
	f := newHostsFixture(t)
	for body, want := range map[string]string{
		`{"name":"Berlin","scope":["g"]}`:                      "lower-case",
		`{"name":"","scope":["g"]}`:                            "lower-case",
		`{"name":"h"}`:                                         "1 to 32",
		`{"name":"h","scope":["g/i/stable"]}`:                  "GALLERY/IMAGE",
		`{"name":"h","scope":["g/@app"]}`:                      "GALLERY/IMAGE",
		`{"name":"h","scope":["g"],"labels":{"a=b":""}}`:       "the key",
		`{"name":"h","scope":["g"],"labels":{"a":"\u001b[m"}}`: "control characters",
	} {
		f.operator(400, "POST /hosts", body, want)
	}
	f.operator(404, "POST /hosts", `{"name":"h","scope":["g/none"]}`, "g/none")
	f.operator(404, "PATCH /hosts/h", `{}`)
	f.operator(404, "DELETE /hosts/h", "")
	for _, query := range []string{"limit=0", "limit=1001", "state=bad", "label=a", "label=a=1&label=a=2", "image=g//x", "image=g/i/a/b"} {
		f.operator(400, "GET /hosts?"+query, "")
	}
	f.operator(400, "GET /rollouts?image=g/i/1.0.0", "")
}

func TestAnEmptyListOfAddressesIsNone(t *testing.T) {
	f := newHostsFixture(t)
	f.operator(200, "POST /hosts", `{"name":"h","scope":["g"],"addresses":[]}`)
	f.operator(200, "PATCH /hosts/h", `{"addresses":[]}`)
}
