package apply

import (
	"context"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/google/uuid"

	"loggia/api/apitest"
	"loggia/api/authn"
	"loggia/api/authz"
	"loggia/api/azure"
	"loggia/api/client"
	"loggia/api/manage"
	apiresource "loggia/api/resource"
	"loggia/api/respond"
	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/apitable"
	"loggia/testing/harness/memservice"
)

// cluster serves /v1 and ARM on the real service layer, in memory.
type cluster struct {
	*memservice.Cluster
	user // the operator

	server  *httptest.Server
	caFile  string
	callers sync.Map // authn.Principal by token
	// intercept may respond in place of the cluster. Set it only while no request runs.
	intercept func(http.ResponseWriter, *http.Request) bool
}

// user is a caller in one subscription.
type user struct {
	Options
	t *testing.T
}

func newCluster(t *testing.T) *cluster { return newClusterAt(t, command.CurrentVersion) }

func newClusterAt(t *testing.T, version uint32) *cluster {
	c, log := &cluster{Cluster: memservice.NewAt(t, version)}, slog.New(slog.DiscardHandler)
	refuse := func(w http.ResponseWriter, r *http.Request, err error) { respond.Error(log, w, r, err) }
	var rt callerRouter
	mux := apitable.NewMux(apitable.Options{Guard: authz.New(c.Rights, c.Rights.Names, refuse), Reads: c.Reads,
		Router: memservice.Here{}})
	mux.Register(apitable.Handlers{Manage: manage.New(manage.Options{Services: c.ForV1(), Log: log, Origin: rt})}.Table())
	native := authn.Require(c, rt.WithCaller(refuse, mux), refuse)
	arm := azure.Handler(azure.Options{Services: c.ForARM(), Access: c.Rights.Access, Verifier: c, Router: rt,
		Clock: steady.System{}, Log: log})
	c.server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case c.intercept != nil && c.intercept(w, r):
		case r.URL.Path == "/v1/status":
			respond.JSON(w, http.StatusOK, v1.Status{Version: "test", ClusterVersion: version, MaxClusterVersion: command.CurrentVersion})
		case azure.Owns(r.URL.EscapedPath()):
			arm.ServeHTTP(w, r)
		default:
			native.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(c.server.Close)
	c.caFile = filepath.Join(t.TempDir(), "ca.pem")
	c.Must(nil, os.WriteFile(c.caFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.server.Certificate().Raw}), 0o600))
	c.user.t = t
	c.user = c.connect(c.Operator, "")
	return c
}

func (c *cluster) Verify(_ context.Context, token string) (authn.Principal, error) {
	p, _ := c.callers.Load(token)
	return p.(authn.Principal), nil
}

// connect returns the caller of a request that memservice has made.
func (c *cluster) connect(request context.Context, subscription string) user {
	p, _ := authn.From(request)
	token := uuid.NewString()
	c.callers.Store(token, p)
	inGroup := func(group string) (*client.Client, error) {
		return client.New(client.Options{Addresses: []string{c.server.URL}, CACert: c.caFile, Token: token,
			Subscription: subscription, ResourceGroup: group})
	}
	cl, err := inGroup("")
	c.Must(nil, err)
	return user{Options{Client: cl, InGroup: inGroup}, c.user.t}
}

// index grows with every Raft entry.
func (c *cluster) index() uint64 { return c.Machine.View().Meta().Index }

// publish adds versions to prod/debian.
func (c *cluster) publish(numbers ...string) {
	for _, number := range numbers {
		c.Must(c.Client.PutVersion(c.Operator, v1.Version{Gallery: "prod", Image: "debian", Name: number,
			Disks: []v1.Disk{{LUN: gallery.LUNOS, Disk: string(c.UploadDisk("north"))}}}, client.Precondition{}))
	}
}

func (u user) tryPlan(text string, prune bool) (*Plan, error) {
	d, err := Load([]string{"-"}, strings.NewReader(text))
	if err != nil {
		return nil, err
	}
	p, err := NewPlan(u.t.Context(), u.Options, d, prune)
	if err != nil {
		return nil, err
	}
	return p, p.Err()
}

func (u user) plan(text string, prune bool) *Plan {
	u.t.Helper()
	p, err := u.tryPlan(text, prune)
	if err != nil {
		u.t.Fatal(err)
	}
	return p
}

// apply also checks that nothing is left to do afterwards.
func (u user) apply(text string, prune bool) *Plan {
	u.t.Helper()
	p := u.plan(text, prune)
	if err := p.Execute(u.t.Context()); err != nil {
		u.t.Fatal(err)
	}
	if again := u.plan(text, prune); len(again.Changes) > 0 {
		u.t.Fatalf("a second plan has changes:\n%s", describe(again))
	}
	return p
}

// refuses checks that a file fails before any write, with an error that has all the texts.
func (u user) refuses(text string, prune bool, want ...string) {
	u.t.Helper()
	_, err := u.tryPlan(text, prune)
	contains(u.t, fmt.Sprint(err), want...)
}

func (u user) export(galleries ...string) string {
	u.t.Helper()
	exported, err := Export(u.t.Context(), u.Options, Selection{Galleries: galleries})
	if err != nil {
		u.t.Fatal(err)
	}
	text, err := exported.YAML()
	if err != nil {
		u.t.Fatal(err)
	}
	return string(text)
}

func describe(p *Plan) (text string) {
	for _, c := range p.Changes {
		text += fmt.Sprintf("%s %s\n", c.Action, c.address)
		for _, f := range c.Fields {
			text += fmt.Sprintf("  %s: %s -> %s\n", f.Field, ValueText(f.From), ValueText(f.To))
		}
		for _, warning := range c.Warnings {
			text += "  " + warning + "\n"
		}
	}
	return text + strings.Join(p.Notes, "\n")
}

// contains checks that a text has each part, and none of those that start with "!".
func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if plain, absent := strings.CutPrefix(part, "!"); strings.Contains(text, plain) == absent {
			t.Errorf("want %q in:\n%s", part, text)
		}
	}
}

type callerRouter struct{ apitest.Router }

func (callerRouter) WithCaller(_ respond.Refusal, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		p, _ := authn.From(r.Context())
		next.ServeHTTP(w, r.WithContext(apiresource.WithCaller(r.Context(), apiresource.Caller{Principal: p.Actor(), Region: "north"})))
	})
}
