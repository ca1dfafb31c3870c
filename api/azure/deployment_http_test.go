package azure_test

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/apitest"
	"loggia/api/authn"
	"loggia/api/azure"
	"loggia/api/azure/template"
	"loggia/internal/admission"
	"loggia/internal/budget"
	"loggia/internal/steady"
)

// anyToken authenticates every request as one principal.
type anyToken authn.Principal

func (p anyToken) Verify(context.Context, string) (authn.Principal, error) {
	return authn.Principal(p), nil
}

// serveAs returns the HTTP handler, with a new Contributor as the caller.
func (w *workflow) serveAs(memory *admission.Limiter) (http.Handler, authn.Principal) {
	who, _ := authn.From(w.As("", "Contributor", groupID))
	return azure.Handler(azure.Options{Services: w.ForARM(), Access: w.Rights.Access, Verifier: anyToken(who), Router: apitest.Router{},
		Clock: steady.System{}, Log: slog.Default(), TemplateMemory: memory}), who
}

func httpRequest(method, id string, body io.Reader) *http.Request {
	r := httptest.NewRequest(method, "https://gallery.example:8443"+id+"?api-version=2022-09-01", body)
	r.Header.Set("Authorization", "Bearer token")
	return r
}

// stalledClient neither sends nor receives, until a deadline in the past interrupts it.
type stalledClient struct {
	*httptest.ResponseRecorder
	blocked *atomic.Int32 // counts the clients that the server waits for
	gone    context.Context
	leave   func()
}

func (c stalledClient) Read([]byte) (int, error) {
	c.blocked.Add(1)
	defer c.blocked.Add(-1)
	<-c.gone.Done()
	return 0, os.ErrDeadlineExceeded
}

func (c stalledClient) Write(p []byte) (int, error) { return c.Read(p) }

func (c stalledClient) SetWriteDeadline(deadline time.Time) error {
	if deadline.Before(time.Now()) {
		c.leave()
	}
	return nil
}

// stall starts requests of stalled clients, and returns how many the server waits for.
func (w *workflow) stall(h http.Handler, count int, request func(io.Reader) *http.Request) (blocked int, stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	var counter atomic.Int32
	for range count {
		c := stalledClient{ResponseRecorder: httptest.NewRecorder(), blocked: &counter}
		c.gone, c.leave = context.WithCancel(ctx)
		running.Go(func() { h.ServeHTTP(c, request(c).WithContext(c.gone)) })
	}
	synctest.Wait()
	return int(counter.Load()), func() { cancel(); running.Wait() }
}

func TestSlowSendersStayWithinTheBudget(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		h, _ := w.serveAs(nil)
		reading, stop := w.stall(h, 100, func(body io.Reader) *http.Request { return httpRequest("PUT", deploymentID, body) })
		defer stop()
		if reading == 0 || reading > 32 {
			t.Errorf("the server reads %d bodies of up to 1 MiB, want 1 to 32", reading)
		}
		other, out := w.deployment("Incremental", `{resources: []}`, ""), httptest.NewRecorder()
		<-time.After(time.Second)
		if h.ServeHTTP(out, httpRequest("PUT", deploymentID, strings.NewReader(other))); out.Code != http.StatusCreated {
			t.Errorf("a request behind stalled ones got %d %s", out.Code, out.Body)
		}
	})
}

func TestSlowReadersStayWithinTheBudget(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		const size = 500_000
		body := w.deployment("Incremental", `{parameters: {p: {type: "string", defaultValue: "`+strings.Repeat("a", size)+`"}}, resources: []}`, "")
		w.deploy(body, "Succeeded")
		for _, call := range [][3]string{{"GET", deploymentID}, {"GET", strings.TrimSuffix(deploymentID, "/d")},
			{"POST", deploymentID + "/exportTemplate"}, {"POST", deploymentID + "/validate", body}} {
			memory := azure.NewTemplateMemory(budget.UsualNode())
			h, _ := w.serveAs(memory)
			writing, stop := w.stall(h, 3, func(io.Reader) *http.Request { return httpRequest(call[0], call[1], strings.NewReader(call[2])) })
			if held := memory.Held(); writing != 3 || held < 3*size || held > 4*size {
				t.Errorf("%s: %d responses of %d bytes hold %d bytes", call[1], writing, size, held)
			}
			if stop(); memory.Held() != 0 {
				t.Errorf("%s: %d bytes are held after the responses", call[1], memory.Held())
			}
		}
	})
}

func TestFunctionsKnowTheRequestsCallerAndEndpoint(t *testing.T) {
	deploymentTest(t, func(w *workflow) {
		h, who := w.serveAs(nil)
		h.ServeHTTP(httptest.NewRecorder(), httpRequest("PUT", deploymentID, strings.NewReader(w.deployment("Incremental", `{resources: [],
			outputs: {who: {type: "object", value: "[deployer()]"}, where: {type: "object", value: "[environment()]"}}}`, ""))))
		w.lead() // the run has no request, and its registry no endpoint
		w.contains(template.Get(w.deploymentIs("Succeeded"), "outputs"), `"objectId":"`+string(who.ID), `"tenantId":"`+string(who.Tenant),
			`"userPrincipalName":"Contributor"`, `"resourceManager":"https://gallery.example:8443/"`)
	})
}
