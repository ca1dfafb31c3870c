//go:build hosts

package hosts

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
)

const glanceProject = "golden"

// glanceHost is a real Glance, behind a proxy that can inject faults and that imitates Nova's list of servers.
type glanceHost struct {
	bin       string // has the real openstack program
	dir       string // has the faster one
	url       string // of Glance itself
	env       []string
	keystone  []string // like env, with a login that tells the client its project
	servers   sync.Map // the IDs of images in use
	intercept atomic.Pointer[interceptor]
}

// interceptor sees a request first, and reports whether it has responded.
type interceptor func(http.ResponseWriter, *http.Request) bool

// startPython runs a script until the test ends, and waits for it to create a file.
func (h *glanceHost) startPython(t *testing.T, ready, script string, args ...string) {
	var log bytes.Buffer
	cmd := exec.CommandContext(t.Context(), filepath.Join(h.bin, "python"), append([]string{script}, args...)...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = h.dir, []string{"HOME=" + h.dir, "PATH=" + os.Getenv("PATH")}, &log, &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, cmd.Start())
	exited := make(chan struct{})
	go func() { _ = cmd.Wait(); close(exited) }()
	t.Cleanup(func() { <-exited })
	eventually(t, func() error {
		select {
		case <-exited:
			t.Fatalf("%s exited:\n%s", script, &log)
		default:
		}
		_, err := os.Stat(filepath.Join(h.dir, ready))
		return err
	})
}

func startGlance(t *testing.T) *glanceHost {
	h := &glanceHost{bin: os.Getenv("LOGGIA_GLANCE"), dir: t.TempDir()}
	if h.bin == "" {
		t.Fatal("LOGGIA_GLANCE is not set: use make test-hosts")
	}
	scripts, err := filepath.Abs("testdata")
	must(t, err)
	h.startPython(t, "port", scripts+"/serve_glance.py")
	h.startPython(t, "socket", scripts+"/fork_openstack.py", "serve", "socket")
	must(t, os.WriteFile(h.dir+"/openstack", fmt.Appendf(nil,
		"#!/bin/sh\nexec '%s/python' -IS '%s/fork_openstack.py' run '%s/socket' \"$@\"\n", h.bin, scripts, h.dir), 0o700))

	port, err := os.ReadFile(h.dir + "/port")
	must(t, err)
	target := &url.URL{Scheme: "http", Host: "127.0.0.1:" + string(port)}
	h.url = target.String()
	proxy := httputil.NewSingleHostReverseProxy(target)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if intercept := h.intercept.Load(); intercept != nil && (*intercept)(w, r) {
			return
		}
		switch {
		case strings.HasSuffix(r.URL.Path, "/auth/tokens"): // Keystone, for OS_AUTH_TYPE=v3token
			w.Header().Set("X-Subject-Token", glanceProject)
			fmt.Fprintf(w, `{"token": {"expires_at": "2999-01-01T00:00:00Z", "methods": ["token"], "user": {"id": "tester"},
				"project": {"id": %q}, "catalog": [{"type": "image", "endpoints": [{"interface": "public", "url": "http://%s/v2"}]}]}}`,
				glanceProject, r.Host)
		case strings.HasPrefix(r.URL.Path, "/identity"): // openstack server list checks the version
			fmt.Fprintf(w, `{"version": {"id": "v3.14", "status": "stable",
				"links": [{"rel": "self", "href": "http://%s/identity/v3/"}]}}`, r.Host)
		case strings.HasPrefix(r.URL.Path, "/compute"):
			h.serveNova(w, r)
		default:
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(server.Close)
	h.env = []string{"HOME=" + h.dir, "no_proxy=127.0.0.1", "OS_AUTH_TYPE=admin_token", "OS_TOKEN=" + glanceProject,
		"OS_ENDPOINT=" + server.URL + "/v2", "OS_IDENTITY_ENDPOINT_OVERRIDE=" + server.URL + "/identity/v3",
		"OS_COMPUTE_ENDPOINT_OVERRIDE=" + server.URL + "/compute/v2.1"}
	h.keystone = []string{"HOME=" + h.dir, "no_proxy=127.0.0.1", "OS_AUTH_TYPE=v3token", "OS_TOKEN=" + glanceProject,
		"OS_AUTH_URL=" + server.URL + "/identity/v3", "OS_PROJECT_ID=" + glanceProject}
	return h
}

func (h *glanceHost) serveNova(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if !strings.HasSuffix(r.URL.Path, "/servers/detail") {
		fmt.Fprintf(w, `{"version": {"id": "v2.1", "status": "CURRENT", "min_version": "2.1", "version": "2.96",
			"links": [{"rel": "self", "href": "http://%s/compute/v2.1/"}]}}`, r.Host)
		return
	}
	// The servers belong to another project.
	id, server := r.URL.Query().Get("image"), ""
	if _, used := h.servers.Load(id); used && strings.EqualFold(r.URL.Query().Get("all_tenants"), "true") {
		server = fmt.Sprintf(`{"id": "web-1", "name": "web", "status": "SHUTOFF", "image": {"id": %q}, "flavor": {}}`, id)
	}
	fmt.Fprintf(w, `{"servers": [%s]}`, server)
}

// request calls Glance's API directly.
func (h *glanceHost) request(t *testing.T, method, path, contentType, body string) (status int, response []byte) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, h.url+"/v2"+path, strings.NewReader(body))
	must(t, err)
	req.Header.Set("X-Auth-Token", glanceProject)
	req.Header.Set("Content-Type", cmp.Or(contentType, "application/json"))
	resp, err := http.DefaultClient.Do(req)
	must(t, err)
	defer resp.Body.Close()
	response, err = io.ReadAll(resp.Body)
	must(t, err)
	return resp.StatusCode, response
}

// glanceImage has an image's fields and properties.
type glanceImage map[string]any

func (i glanceImage) text(key string) string { return fmt.Sprint(i[key]) }

// images returns the visible and the hidden images that match a query, by ID.
func (h *glanceHost) images(t *testing.T, query string) map[string]glanceImage {
	t.Helper()
	images := map[string]glanceImage{}
	for _, hidden := range []string{"false", "true"} {
		var list struct{ Images []glanceImage }
		status, body := h.request(t, "GET", "/images?limit=1000&os_hidden="+hidden+"&"+query, "", "")
		if status != http.StatusOK || json.Unmarshal(body, &list) != nil {
			t.Fatalf("Glance responded %d: %s", status, body)
		}
		for _, i := range list.Images {
			images[i.text("id")] = i
		}
	}
	return images
}
