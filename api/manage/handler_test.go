package manage_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"loggia/api/authz"
	"loggia/api/azure"
	"loggia/api/manage"
	"loggia/api/respond"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/apitable"
	"loggia/testing/harness/memservice"
)

// caller sends a request, checks the status and that the response contains the given texts, and returns the response.
type caller func(status int, request, body string, texts ...string) string

func newCaller(ctx context.Context, t *testing.T, c *memservice.Cluster) caller {
	log := slog.New(slog.DiscardHandler)
	refuse := func(w http.ResponseWriter, r *http.Request, err error) { respond.Error(log, w, r, err) }
	table := apitable.Handlers{Manage: manage.New(manage.Options{Services: c.ForV1(), Log: log})}.Table()
	h := apitable.NewMux(apitable.Options{Guard: authz.New(c.Rights, c.Rights.Names, refuse), Reads: c.Reads,
		Router: memservice.Here{}})
	h.Register(table)
	return func(status int, request, body string, texts ...string) string {
		t.Helper()
		method, path, _ := strings.Cut(request, " ")
		w := httptest.NewRecorder()
		h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, method, "/v1"+path, strings.NewReader(body)))
		got := w.Body.String()
		if w.Code != status || slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(got, s) }) {
			t.Errorf("%s: got %d %s; want %d with %q", request, w.Code, got, status, texts)
		}
		return got
	}
}

func TestPatchKeepsAndPutReplaces(t *testing.T) {
	c := memservice.New(t)
	c.AddImage()
	call := newCaller(c.Operator, t, c)
	for _, path := range []string{"/galleries/g", "/galleries/g/images/i"} {
		call(200, "PATCH "+path, `{"description":"kept"}`)
		call(200, "PATCH "+path, `{"tags":{"a":"b"}}`, "kept", `"a":"b"`)
		call(200, "PUT "+path, call(200, "GET "+path, ""), "kept", `"a":"b"`)
		call(409, "PATCH "+path, `{"location":"south"}`)
		call(400, "PATCH "+path, `{"colour":"red"}`, "colour")
		call(404, "PATCH "+path+"x", `{}`)
		if got := call(200, "PUT "+path, `{}`); strings.Contains(got, "kept") || strings.Contains(got, "tags") {
			t.Errorf("PUT kept omitted fields: %s", got)
		}
	}
}

func TestVersionKeepsRegionSettings(t *testing.T) {
	c := memservice.New(t)
	c.AddImage()
	call := newCaller(c.Operator, t, c)
	const path = "/galleries/g/images/i/versions/1.0.0"
	call(200, "PUT "+path, `{"disks":[{"lun":-1,"disk":"`+string(c.UploadDisk("north"))+`"}],
"endOfLifeDate":"2999-01-01T00:00:00Z","blockDeletionBeforeEndOfLife":true,"targetRegions":[
{"name":"north","regionalReplicaCount":3},{"name":"south","storageAccountType":"Premium_LRS","excludeFromLatest":true}]}`)
	const regions = `{"targetRegions":[{"name":"north"},{"name":"South","regionalReplicaCount":2}]}`
	call(200, "PATCH "+path, regions, `"north","regionalReplicaCount":3`,
		`"south","regionalReplicaCount":2,"storageAccountType":"Premium_LRS","excludeFromLatest":true`)
	call(200, "PATCH "+path, `{"tags":{"a":"b"}}`)
	call(409, "DELETE "+path, "")
	call(200, "PUT "+path, regions, `{"name":"north"}`, `"Premium_LRS"}`)
}

func TestOneAPIKeepsTheFieldsOfTheOther(t *testing.T) {
	c := memservice.New(t)
	image := c.AddImage()
	call := newCaller(c.Operator, t, c)
	arm := func(method, id, body string) {
		t.Helper()
		c.Must(c.ARM.Do(c.Operator, azure.Call{Method: method, ID: id, APIVersion: "2024-03-03", Body: json.RawMessage(body)}))
	}
	galleryID := strings.TrimSuffix(image.Scope(), "/images/i")
	call(200, "PATCH /galleries/g", `{"maxStaleSeconds":600}`)
	arm("PUT", galleryID, `{"location":"north"}`)
	call(200, "GET /galleries/g", "", `"maxStaleSeconds":600`)

	arm("PATCH", image.Scope(), `{"properties":{"releaseNoteUri":"https://notes.example"}}`)
	call(200, "PUT /galleries/g/images/i", `{}`)
	if c.Machine.View().Image(image.Ref).ReleaseNoteURI == "" {
		t.Error("a /v1 PUT erased releaseNoteUri")
	}

	const app = "/galleries/g/images/@app"
	call(200, "PUT "+app, `{"osType":"Linux"}`)
	call(200, "PUT "+app+"/versions/1.0.0",
		`{"imports":[{"lun":0,"uri":"https://store.example/p"}],"application":{"install":"in","remove":"out"},"priority":"high"}`)
	arm("PATCH", galleryID+"/applications/app/versions/1.0.0", `{"tags":{"a":"b"}}`)
	call(200, "GET "+app+"/versions/1.0.0", "", `"install":"in"`, `"priority":"high"`, `"a":"b"`)
}

func TestScopes(t *testing.T) {
	c := memservice.New(t)
	c.AddImage()
	other := c.AddTenant("other")
	operator, owner := newCaller(c.Operator, t, c), newCaller(c.As("other", "Owner", other.Scope()), t, c)
	owner(404, "GET /galleries/g", "")
	owner(200, "PUT /galleries/g", `{}`, string(other))
	operator(200, "GET /galleries/g", "", string(memservice.Subscription))
	operator(200, "GET /galleries/g?subscription=Other", "", string(other))
	operator(404, "PUT /galleries/g?subscription=typo", `{}`, "typo")
	operator(404, "GET /galleries?subscription="+uuid.NewString(), "")
	operator(200, "GET /limits?subscription=typo", "")
	owner(404, "GET /galleries?subscription=default", "")
	foreign := owner(403, "GET /galleries?subscription="+string(memservice.Subscription), "")
	owner(403, "GET /galleries?subscription="+uuid.NewString(), "", foreign)

	team := gallery.GroupRef{Subscription: memservice.Subscription, Group: "team"}
	operator(404, "PUT /galleries/ours?resourceGroup=team", `{}`, "team")
	operator(400, "GET /galleries?resourceGroup=a/b", "")
	c.Apply(&command.GroupPut{Group: gallery.ResourceGroup{Ref: team, Location: "north"}})
	member := newCaller(c.As("", "Contributor", team.Scope()), t, c)
	member(200, "GET /galleries?resourceGroup=team", "", `"value":[]`)
	member(403, "PUT /galleries/ours", `{}`)
	member(200, "PUT /galleries/ours?resourceGroup=team", `{}`, team.Scope())
	member(200, "GET /galleries/ours", "")
	member(403, "GET /galleries/g?resourceGroup=team", "")
	operator(404, "DELETE /galleries/g/images/i?resourceGroup=team", "")
}
