package dryrun_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"loggia/api/authz"
	"loggia/api/fileserver"
	"loggia/api/manage"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/apitable"
	"loggia/node/dryrun"
	"loggia/testing/harness/memservice"
)

const (
	imagePath   = "/v1/galleries/g/images/i"
	channelPath = imagePath + "/channels/stable"
)

// cluster has the versions 1.0.0 to 3.0.0 of g/i, complete in north and south.
type cluster struct {
	*memservice.Cluster
	t      *testing.T
	image  gallery.Image
	api    *apitable.Mux
	logged []gallery.Event
}

type origin struct{}

func (origin) Base(*http.Request) string { return "https://localhost" }

func newCluster(t *testing.T) *cluster {
	c := &cluster{Cluster: memservice.New(t), t: t}
	c.image = c.AddImage()
	log := slog.New(slog.DiscardHandler)
	c.api = apitable.NewMux(apitable.Options{
		Guard: authz.New(c.Rights, c.Rights.Names, memservice.Here{}.Refuse), Reads: c.Reads, Router: memservice.Here{},
	})
	c.api.Register(apitable.Handlers{
		Manage: manage.New(manage.Options{Services: c.ForV1(), Origin: origin{}, Log: log}),
		Files:  fileserver.New(fileserver.Options{Service: c.Downloads, Origin: origin{}, Log: log}),
		DryRuns: &dryrun.Runner{
			Machine: c.Machine, V1: c.api, Access: c.Rights, Policies: c.Galleries, Tokens: c.Identity, Sharing: c.Sharing,
			Record: func(e gallery.Event) { c.logged = append(c.logged, e) },
		},
	}.Table())
	for major := 1; major <= 3; major++ {
		c.publish(major)
	}
	return c
}

func (c *cluster) publish(major int) {
	c.do(fmt.Sprintf(`PUT %s/versions/%d.0.0 {"disks":[{"lun":-1,"disk":%q}],"targetRegions":[{"name":"north"},{"name":"south"}]}`,
		imagePath, major, c.UploadDisk("north")))
	v := c.Machine.View()
	for _, r := range v.ReplicasOfRegion("south") {
		if d := v.Disk(r.Key.Disk); !r.Whole() {
			g := c.Apply(&command.ReplicaClaim{Replica: r.Key, Node: v.Nodes("south")[0].ID, Lease: time.Minute}).(*command.ReplicaGranted)
			c.Apply(&command.ReplicaComplete{
				Replica: r.Key, Epoch: g.Replica.Claim.Epoch, RepositoryEpoch: g.RepositoryEpoch, Root: d.Root, Table: d.Table,
			})
		}
	}
}

// addHost adds an online host that follows stable and has 1.0.0.
func (c *cluster) addHost(name, ring string) {
	c.do(fmt.Sprintf(`POST /v1/hosts {"name":%q,"scope":["g"],"labels":{"ring":%q}}`, name, ring))
	v := c.Machine.View()
	held := gallery.HeldVersion{Version: "1.0.0", Root: v.OSRoot(v.Versions(c.image.Ref)[0])}
	for _, change := range command.PackHostChanges([]command.HostChange{{
		Host:    v.Host(gallery.HostRef{Subscription: memservice.Subscription, Name: name}).ID,
		Contact: time.Now(),
		Report: &command.HostReport{
			Agent:  gallery.HostAgent{Region: "north", Learns: true},
			Images: []gallery.HostImage{{Follow: "g/i/stable", Current: "1.0.0", Versions: []gallery.HeldVersion{held}}},
		},
	}}) {
		c.Apply(change)
	}
}

// parse reads "METHOD PATH [BODY]". A "!" after the method stands for If-None-Match: *.
func parse(request string) (w v1.DryRunWrite) {
	parts := append(strings.SplitN(request, " ", 3), "")
	method, onlyNew := strings.CutSuffix(parts[0], "!")
	if onlyNew {
		w.IfNoneMatch = "*"
	}
	w.Method, w.Path, w.Body = method, parts[1], []byte(parts[2])
	return w
}

func (c *cluster) send(ctx context.Context, write v1.DryRunWrite) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(ctx, write.Method, write.Path, strings.NewReader(string(write.Body)))
	if write.IfNoneMatch != "" {
		r.Header.Set("If-None-Match", write.IfNoneMatch)
	}
	w := httptest.NewRecorder()
	c.api.ServeHTTP(w, r)
	return w
}

// do sends a write that must succeed, and returns the id in its response.
func (c *cluster) do(request string) string {
	c.t.Helper()
	w := c.send(c.Operator, parse(request))
	if w.Code/100 != 2 {
		c.t.Fatalf("%s: %d %s", request, w.Code, w.Body)
	}
	var body struct{ ID string }
	_ = json.Unmarshal(w.Body.Bytes(), &body) // not every response has an id
	return body.ID
}

// try sends a dry run, and checks that it leaves the state alone.
func (c *cluster) try(ctx context.Context, request string, more ...string) (out v1.DryRun, status int) {
	c.t.Helper()
	in := v1.DryRunRequest{DryRunWrite: parse(request)}
	for _, request := range more {
		in.More = append(in.More, parse(request))
	}
	body, err := json.Marshal(in)
	c.Must(nil, err)
	index, hash := c.Machine.Hash()
	changed := c.Machine.View().Changed()
	w := c.send(ctx, v1.DryRunWrite{Method: http.MethodPost, Path: "/v1/dry-runs", Body: body})
	if i, h := c.Machine.Hash(); i != index || h != hash {
		c.t.Fatalf("%s: the dry run has changed the state", request)
	}
	select {
	case <-changed:
		c.t.Fatalf("%s: the dry run has woken a watcher", request)
	default:
	}
	c.Must(nil, json.Unmarshal(w.Body.Bytes(), &out))
	return out, w.Code
}

var internalText = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-|/subscriptions/|properties\.|Seconds|^\w+\.\w+[ :]|%!`)

// check looks for each text in a dry run. A text that starts with "!" must be missing.
func (c *cluster) check(request string, out v1.DryRun, texts ...string) {
	c.t.Helper()
	lines := slices.Clone(out.Effects)
	for _, warning := range out.Warnings {
		lines = append(lines, "warning: "+warning)
	}
	if out.Refusal != nil {
		lines = append(lines, fmt.Sprint(out.Refusal.Status), out.Refusal.Message)
	}
	all := strings.Join(lines, "\n")
	for _, text := range texts {
		if text, absent := strings.CutPrefix(text, "!"); strings.Contains(all, text) == absent {
			c.t.Errorf("%s: %q (absent: %t) in:\n%s", request, text, absent, all)
		}
	}
	if (out.Refusal == nil || out.Refusal.Status != http.StatusForbidden) && slices.ContainsFunc(lines, internalText.MatchString) {
		c.t.Errorf("%s has an id or an internal name:\n%s", request, all)
	}
}

// preview checks the texts of a dry run, and then that the write ends as the dry run has said.
func (c *cluster) preview(request string, texts ...string) {
	c.t.Helper()
	c.previewAs(c.Operator, request, texts...)
}

func (c *cluster) previewAs(ctx context.Context, request string, texts ...string) {
	c.t.Helper()
	out, status := c.try(ctx, request)
	if status != http.StatusOK {
		c.t.Fatalf("%s: status %d", request, status)
	}
	c.check(request, out, texts...)
	w := c.send(ctx, parse(request))
	var failure v1.ErrorBody
	_ = json.Unmarshal(w.Body.Bytes(), &failure) // empty after a success
	if r := out.Refusal; r == nil && w.Code/100 != 2 || r != nil && (r.Status != w.Code || r.Error != failure.Error) {
		c.t.Errorf("%s: the write gives %d %s, and its dry run %+v", request, w.Code, w.Body, r)
	}
}

func (c *cluster) lock(scope string, level gallery.LockLevel) {
	c.Must(c.Resources.PutLock(c.Operator, gallery.Lock{Scope: scope, Name: "keep", Level: level}, resource.Write{}))
}

func TestGalleriesAndImages(t *testing.T) {
	c := newCluster(t)
	c.preview(`PUT! /v1/galleries/lab {"softDelete":true,"tags":{"a":"b"}}`, "Gallery lab will be created", "restorable for 7d", `tag a`)
	c.preview(`PUT! /v1/galleries/lab {}`, "412", "already exists")
	c.preview(`PATCH /v1/galleries/lab {}`, "Nothing changes.")
	c.preview(`PATCH /v1/galleries/lab {"description":"Tests"}`, `description of gallery lab will be "Tests"`)
	c.preview(`PUT /v1/galleries/lab/images/x {"osType":"Linux","osState":"Generalized","hyperVGeneration":"V2",
"architecture":"x64","publisher":"p","offer":"o","sku":"s"}`,
		"Image lab/x will be created (Linux")
	c.preview(`PATCH /v1/galleries/lab/images/x {"requireEncryption":true}`, "will have to be encrypted")
	c.preview(`PUT! /v1/galleries/lab/images/x/mirror {"url":"https://example.org/a.img?key=secret"}`, "A new mirror of lab/x", "!secret")
	c.preview(`PUT! /v1/galleries/lab/images/x/mirror {"url":"https://example.org/b.img"}`, "412", "already has a mirror")
	c.preview(`POST /v1/galleries/lab/images/x/mirror/sync`, "will check its source now")
	c.preview(`DELETE /v1/galleries/lab/images/x/mirror`, "mirror of lab/x will be removed")
	c.preview(`DELETE /v1/galleries/lab`, "409")
	c.preview(`DELETE /v1/galleries/lab/images/x`, "Image lab/x will be deleted.")
	c.preview(`DELETE /v1/galleries/lab`, "Gallery lab will be deleted.")

	c.preview(`PUT `+imagePath+`/retention {"maxAgeSeconds":5}`, "400", "max age: ")
	c.publish(4)
	c.preview(`PUT `+imagePath+`/retention {"keep":1,"maxVersions":3}`, "permanently delete 1.0.0", "keep 2.0.0 only in the home region")
	c.preview(`DELETE `+imagePath+`/retention`, "will be removed")
}

func TestDeletingAnImageListsAllThatGoesWithIt(t *testing.T) {
	c := newCluster(t)
	c.do(`PATCH /v1/galleries/g {"softDelete":true}`)
	c.preview(`POST /v1/feeds {"name":"pxe","gallery":"g","images":["i"]}`, "Feed pxe will serve i of gallery g to whoever has its secret")
	c.preview(`POST /v1/feeds/pxe/rotate`, "new secret")
	c.As("", "Reader", "g/i")
	for _, number := range []string{"1.0.0", "2.0.0", "3.0.0"} {
		c.preview("DELETE "+imagePath+"/versions/"+number, "can be restored until")
	}
	c.preview("DELETE "+imagePath+"/deleted-versions/3.0.0", "g/i/3.0.0 will be purged")
	c.preview(`PATCH /v1/galleries/g {"softDelete":false}`, "later deletions are permanent", "g/i/1.0.0 and g/i/2.0.0")
	c.preview("DELETE "+imagePath, "g/i/1.0.0 will be purged", "g/i/2.0.0 will be purged", "Feed pxe will be deleted",
		`"Reader" will lose the role Reader on image g/i`)
}

func TestVersions(t *testing.T) {
	c := newCluster(t)
	const version = imagePath + "/versions/3.0.0"
	c.preview(`PATCH `+version+` {"targetRegions":[{"name":"north"},{"name":"south","regionalReplicaCount":2}]}`,
		"2 replicas in south instead of 1", "warning: Region south keeps 2 copies in 1 store", "!will fail")
	c.preview(`POST `+version+`/pause {}`, "to south will be paused")
	c.preview(`POST `+version+`/resume {}`, "to south will be resumed")
	c.preview(`PATCH `+version+` {"targetRegions":[{"name":"north"}]}`, "409", "would be deleted in south", "!safetyProfile")
	c.preview(`PATCH `+version+` {"targetRegions":[{"name":"north"},{"name":"south","regionalReplicaCount":999}]}`,
		"400", "entry 2 of the target regions")
	c.preview(`PATCH `+version+` {"targetRegions":[{"name":"north"}],"allowRemoval":true}`,
		"in south will be deleted", "In south, latest of g/i will move from 3.0.0 to 2.0.0.", "!In north")
	c.preview(`PATCH `+version+` {"excludeFromLatest":true}`, "excluded from latest in north", "In north, latest of g/i will move")
	c.preview(`PUT `+imagePath+`/versions/2.0.0/revocation {"reason":"bad"}`, "will be revoked", "from 2.0.0 to 1.0.0")
	c.preview(`DELETE `+imagePath+`/versions/2.0.0/revocation`, "readable again", "from 1.0.0 to 2.0.0")
	c.preview(`PUT! `+imagePath+`/versions/4.0.0 {"imports":[{"lun":-1,"uri":"https://example.org/a"}]}`,
		"g/i/4.0.0 will be published in north.", "Unlike 2.0.0, it will not be in south")
	out, _ := c.try(c.Operator, `POST `+version+`/urls {"ttlSeconds":3600}`)
	c.check("url", out, "download version 3.0.0 for 1h")

	c.lock(c.image.Scope(), gallery.LockCanNotDelete)
	c.preview("DELETE "+version, "409", `"keep" (CanNotDelete) on image g/i;`)
}

func TestRestoredVersionSurvivesRetention(t *testing.T) {
	c := newCluster(t)
	c.do(`PATCH /v1/galleries/g {"softDelete":true}`)
	c.do(`PUT ` + imagePath + `/retention {"maxVersions":2}`)
	c.Must(nil, c.Galleries.EnforceRetention(c.Operator))
	c.preview("POST "+imagePath+"/deleted-versions/1.0.0/restore", "g/i/1.0.0 will be restored in north and south.", "!warning")
	c.Must(nil, c.Galleries.EnforceRetention(c.Operator))
	if n := len(c.Machine.View().Versions(c.image.Ref)); n != 3 {
		t.Errorf("got %d versions, want 3", n)
	}
}

func TestSeveralDeletionsAreJudgedTogether(t *testing.T) {
	c := newCluster(t)
	const remove = "DELETE " + imagePath + "/versions/"
	out, _ := c.try(c.Operator, remove+"3.0.0", remove+"9.0.0", remove+"2.0.0")
	c.check("two", out, "from 3.0.0 to 1.0.0", "!to 2.0.0", "404")
	if len(out.Refusals) != 1 || out.Refusals[0].Request != 1 {
		t.Errorf("refusals: %+v", out.Refusals)
	}
	out, _ = c.try(c.Operator, remove+"1.0.0", remove+"2.0.0", remove+"3.0.0")
	c.check("all", out, "leaves north and south without a latest version")
	if len(out.LostAliases) != 1 {
		t.Errorf("lost aliases: %+v", out.LostAliases)
	}
}

func TestChannels(t *testing.T) {
	c := newCluster(t)
	c.do(`PATCH /v1/galleries/g {"softDelete":true}`)
	c.preview(`PUT! `+channelPath+` {"version":"1.0.0"}`, "will be created", "In north and south, channel g/i/stable will be 1.0.0.")
	c.preview(`POST `+channelPath+`/rollback {}`, "409")
	c.preview(`PUT `+channelPath+` {"version":"2.0.0"}`, "from 1.0.0 to 2.0.0", "!warning")
	c.preview(`PUT `+channelPath+` {"version":"3.0.0","regions":["south"]}`, "In south, channel g/i/stable will move from 2.0.0 to 3.0.0.")
	c.preview(`POST `+channelPath+`/rollback {}`, "In south, channel g/i/stable will move from 3.0.0 to 2.0.0.", "!north")
	c.preview("DELETE "+imagePath+"/versions/2.0.0", "409", "stable")
	c.preview("DELETE "+imagePath+"/versions/1.0.0", "can then no longer roll back to 1.0.0, even after a restore. A rollback would fail.")
	c.do(`PUT ` + imagePath + `/versions/3.0.0/revocation {"reason":"bad"}`)
	c.preview(`PUT `+channelPath+` {"version":"3.0.0"}`, "410")

	c.do(fmt.Sprintf(`PUT %s/versions/4.0.0 {"disks":[{"lun":-1,"disk":%q}],"targetRegions":[{"name":"north"},{"name":"south"}]}`,
		imagePath, c.UploadDisk("north")))
	c.preview(`PUT `+channelPath+` {"version":"4.0.0"}`, "In south, channel g/i/stable will move to 4.0.0 once that has arrived")
	c.preview(`POST `+channelPath+`/rollback {"regions":["south"]}`, "the pending move of channel g/i/stable to 4.0.0 will be canceled")
	c.preview(`DELETE `+channelPath, "Channel g/i/stable will be deleted")
}

func TestHostsAndRollouts(t *testing.T) {
	c := newCluster(t)
	c.do(`PUT ` + channelPath + ` {"version":"1.0.0"}`)
	c.addHost("a", "canary")
	c.addHost("b", "main")
	const start = `POST ` + channelPath + `/rollout {"version":"2.0.0","waves":["ring=canary","100%"]}`
	out, _ := c.try(c.Operator, strings.Replace(start, "canary", "none", 1))
	c.check("empty wave", out, "Wave 1 (ring=none) has no hosts, so the rollout will wait for one.", "warning: wave 1")
	c.preview(start, "A rollout of 2.0.0 on g/i/stable will start.", "It will halt if a host fails.",
		"Wave 1 (ring=canary) will now update 1 host: a.", "Wave 2 (100%) will later update 1 host: b.")
	c.preview(`POST `+channelPath+`/rollout/pause`, "will be paused")
	c.preview(`POST `+channelPath+`/rollout/resume {"maxFailed":1}`, "will continue, and stop if more than 1 host fails")
	c.preview(`POST `+channelPath+`/rollout/promote {}`, "409")
	c.preview(`POST `+channelPath+`/rollback {}`, "will be aborted", "the channel itself will not move")
	c.do(start)
	c.preview(`POST `+channelPath+`/rollout/abort`, "will be aborted")

	c.preview(`PUT /v1/hosts/a/pins/g/i {"version":"1.0.0"}`, "Host a will be pinned to g/i/1.0.0")
	c.preview(`PUT /v1/hosts/nobody/pins/g/i {"version":"2.0.0"}`, "404")
	c.preview(`DELETE /v1/hosts/a/pins/g/i`, "will lose its pin")
	c.preview(`PATCH /v1/hosts/a {"labels":{"site":"x"}}`, `label site of host a will be "x"`, "label ring of host a will be removed")
	c.preview(`POST /v1/hosts/a/retry`, "will retry")
	c.preview(`PUT `+imagePath+`/versions/1.0.0/revocation {"reason":"bad"}`, "2 hosts hold g/i/1.0.0", "without a version on channel stable")
	c.preview(`DELETE `+channelPath, "2 hosts follow the channel")
	c.preview(`DELETE /v1/hosts/a`, "Host a will be deleted")
	c.preview(`POST /v1/hosts {"name":"b","scope":["g"]}`, "409")
	c.preview(`POST /v1/host-join-tokens {"scope":["g"],"uses":1}`, "A join token will be created for 1 host")
}

func TestIdentitiesAndLimits(t *testing.T) {
	c := newCluster(t)
	const ci = "/v1/acl/principals/ci"
	c.preview(`POST /v1/acl/principals {"kind":"ServicePrincipal","name":"ci"}`, `Service principal "ci" will be created`)
	c.preview(`POST /v1/acl/principals {"kind":"Group","name":"ops"}`, `Group "ops" will be created`)
	c.preview(`PUT `+ci+`/groups/ops`, `will join group "ops"`)
	c.preview(`DELETE `+ci+`/groups/ops`, `will leave group "ops"`)
	c.preview(`POST `+ci+`/secrets {"name":"s"}`, "will get a new secret")
	c.preview(`DELETE `+ci+`/secrets/`+c.do(`POST `+ci+`/secrets {"name":"t"}`), `The secret "t" of`)
	const federated = ci + `/federated-credentials/gh {"issuer":"https://example.org","subject":"repo"}`
	c.preview(`PUT! `+federated, `"repo" of https://example.org will be able to log in`)
	c.preview(`PUT! `+federated, "412")
	c.preview(`DELETE `+ci+`/federated-credentials/gh`, `"gh" of service principal "ci" will be removed`)

	c.do(`PUT ` + channelPath + ` {"version":"1.0.0"}`)
	const assign = `POST /v1/acl/assignments {"principal":"ci","role":"Reader","scope":%q}`
	c.preview(fmt.Sprintf(assign, "g/i/stable"), "the role Reader on channel g/i/stable in subscription", "!warning")
	if a, _ := c.Roles.Assignments(c.Operator, "ci"); len(a) != 1 || a[0].Scope != gallery.ChannelScope(c.image.Scope(), "stable") {
		t.Errorf("assignments: %+v", a)
	}
	c.preview(fmt.Sprintf(assign, "g/i/stabel"), "warning: The channel g/i/stabel does not exist")
	c.preview(fmt.Sprintf(assign, "g/i/1.0.0"), "on version g/i/1.0.0", "!warning")
	c.preview(fmt.Sprintf(assign, "g/i/latest"), "400")
	c.preview(fmt.Sprintf(assign, "g//1.0.0"), "400")

	c.preview(`POST /v1/tokens {"name":"job","principal":"ci"}`, `with the rights of service principal "ci"`)
	c.preview(`PATCH `+ci+` {"disabled":true}`, "will be disabled")
	c.preview(`DELETE `+ci, "permanently deleted", `Token "job" will be revoked`, "will lose the role Reader on channel g/i/stable")
	first, second := c.do(`POST /v1/tokens {"name":"first"}`), c.do(`POST /v1/tokens {"name":"second"}`)
	c.preview(`DELETE /v1/tokens/`+first, `Token "first" will be revoked`)
	c.preview(`DELETE /v1/tokens/`+second, "409", "the last operator token")

	const limit = `/v1/limits {"from":"north","to":"south","rate":%q}`
	c.preview("PUT! "+fmt.Sprintf(limit, "10MB/s"), "from north to south will be", "!replaces")
	c.preview("PUT! "+fmt.Sprintf(limit, "20MB/s"), "412", "already has a limit of")
	c.preview("PUT "+fmt.Sprintf(limit, "20MB/s"), "It replaces the present limit of")
	c.preview("DELETE /v1/limits?from=north&to=south", "will be removed")
}

func TestNeedsTheRightsOfTheWriteAndNamesOnlyWhatTheCallerReads(t *testing.T) {
	c := newCluster(t)
	c.AddTenant("other")
	c.do(`PUT ` + channelPath + ` {"version":"1.0.0"}`)
	c.do(`PUT ` + channelPath + ` {"version":"2.0.0"}`)
	remove := "DELETE " + imagePath + "/versions/1.0.0?subscription=" + string(memservice.Subscription)
	c.previewAs(c.As("", "Reader", "g"), remove, "403", "!stable")
	if len(c.logged) != 1 || c.logged[0].Category != gallery.CategorySecurity || c.logged[0].Note != "dry run" {
		t.Errorf("a denied dry run has logged %+v", c.logged)
	}
	c.logged = nil

	c.As("", "Channel Promoter", "g/i/1.0.0")
	c.Must(c.Roles.PutRoleDefinition(c.Operator, gallery.RoleDefinition{
		ID: "cccccccc-0000-4000-8000-000000000001", Tenant: memservice.Tenant, Name: "Deleter",
		AssignableScopes: []string{memservice.Subscription.Scope()},
		Permissions:      []gallery.Permission{{Actions: []string{"Microsoft.Compute/galleries/images/versions/delete"}}},
	}, resource.Write{}))
	c.previewAs(c.As("", "Deleter", "g"), remove, "permanently deleted", "1 role assignment that you may not read", "!Promoter", "!stable")
	if len(c.logged) > 0 {
		t.Errorf("an allowed dry run has logged %+v", c.logged)
	}
}

func TestASecondTenantLearnsNoNames(t *testing.T) {
	c := newCluster(t)
	other := c.AddTenant("other")
	stranger := c.As("other", "Owner", other.Scope())
	in := "?subscription=" + string(memservice.Subscription)
	for _, path := range []string{imagePath, "/v1/galleries/missing/images/i"} {
		c.previewAs(stranger, "DELETE "+path+in, "403")
	}

	c.As("", "Reader", "g/i/1.0.0")
	guest := c.do(`POST /v1/acl/principals {"kind":"ServicePrincipal","name":"hidden","tenant":"other"}`)
	c.do(fmt.Sprintf(`POST /v1/acl/assignments {"principal":%q,"role":"Reader","scope":"g/i/1.0.0"}`, guest))
	out, _ := c.try(c.As("", "Owner", "g"), "DELETE "+imagePath+"/versions/1.0.0")
	if text := strings.Join(out.Effects, "\n"); strings.Contains(text, "hidden") || !strings.Contains(text, guest) {
		t.Errorf("want the guest's id, and not its name:\n%s", text)
	}
}

func TestRecipients(t *testing.T) {
	c := newCluster(t)
	sub := c.AddTenant("other")
	tenant := string(c.Machine.View().Subscription(sub).Tenant)
	owner := c.As("", "Owner", "g")
	const unknown = "dddddddd-0000-4000-8000-000000000001"
	for _, test := range []struct {
		caller           context.Context
		text, kind, want string
	}{
		{owner, tenant, "", "[] [" + tenant + "]"},
		{owner, strings.ToUpper(string(sub)), "", "[" + string(sub) + "] []"},
		{owner, tenant, v1.RecipientSubscription, "is a tenant, not a subscription"},
		{owner, unknown, "", "no subscription or tenant has the id"},
		{owner, unknown, v1.RecipientTenant, "[] [" + unknown + "]"},
		{owner, "other", "", "that you can see"},
		{c.Operator, "other", "", "several meanings"},
		{c.Operator, "Other", v1.RecipientTenant, "[] [" + tenant + "]"},
	} {
		u, err := c.Sharing.ResolveRecipients(test.caller, gallery.SharingUpdate{Operation: gallery.ShareAdd},
			[]v1.Recipient{{ID: test.text, Kind: test.kind}})
		if got := fmt.Sprint(u.Subscriptions, u.Tenants, err); !strings.Contains(got, test.want) {
			t.Errorf("%s as %q: got %s, want %s", test.text, test.kind, got, test.want)
		}
	}
	if got := c.Sharing.NameRecipients(owner, []gallery.SubscriptionID{sub}, nil); got[0].Name != "" {
		t.Errorf("another tenant's subscription is named: %+v", got)
	}
}

func TestOtherRoutesAreRefused(t *testing.T) {
	c := newCluster(t)
	parameter := regexp.MustCompile(`\{\w+\}`)
	supported := 0
	for _, route := range (apitable.Handlers{}).Table() {
		if route.HasDryRun() {
			supported++
		} else if !route.Public() {
			if _, status := c.try(c.Operator, parameter.ReplaceAllString(route.Pattern, "x")+" {}"); status != http.StatusBadRequest {
				t.Errorf("%s: status %d", route.Pattern, status)
			}
		}
	}
	if supported == 0 {
		t.Error("no route has a dry run")
	}
	for _, request := range []string{"DELETE https://localhost" + imagePath, "DELETE /v1/galleries/x/../g", "POST /ui/auth/links"} {
		if _, status := c.try(c.Operator, request); status != http.StatusBadRequest {
			t.Errorf("%s: status %d", request, status)
		}
	}
	if _, status := c.try(c.Operator, "DELETE "+imagePath, "PATCH /v1/galleries/g {}"); status != http.StatusBadRequest {
		t.Errorf("a sequence with a PATCH: status %d", status)
	}
}
