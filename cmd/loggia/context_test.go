package main

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// isolateUser gives a test an empty home directory and no connection variables.
func isolateUser(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	for _, name := range strings.Fields("ADDRESS TOKEN TOKEN_FILE CACERT CONTEXT OUTPUT SUBSCRIPTION RESOURCE_GROUP") {
		t.Setenv("LOGGIA_"+name, "")
	}
}

// expectRun runs a command line, and checks its exit code and that its output or error contains want.
func expectRun(t *testing.T, line string, code int, want string) string {
	t.Helper()
	var out bytes.Buffer
	root := newRoot("dev", &out, io.Discard)
	root.SetArgs(strings.Fields(line))
	err := root.ExecuteContext(t.Context())
	if exitCode(err) != code || !strings.Contains(fmt.Sprint(&out, err), want) {
		t.Errorf("loggia %s: exit %d, want %d and %q:\n%s%v", line, exitCode(err), code, want, &out, err)
	}
	return out.String()
}

func serveTLS(t *testing.T, handler http.HandlerFunc) (url, caFile string) {
	server := httptest.NewTLSServer(handler)
	t.Cleanup(server.Close)
	caFile = filepath.Join(t.TempDir(), "ca.crt")
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	if err := os.WriteFile(caFile, cert, 0o600); err != nil {
		t.Fatal(err)
	}
	return server.URL, caFile
}

func TestContexts(t *testing.T) {
	isolateUser(t)
	url, ca := serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"name": "[%s]"}`, strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	})
	cluster := " --address " + url + " --cacert " + ca
	expectRun(t, "whoami", exitUsage, "loggia context")
	expectRun(t, "context add ../a"+cluster, exitUsage, "context name")
	expectRun(t, "context add a", exitUsage, "--address")
	expectRun(t, "context add a --token secret-a"+cluster, exitOK, "yes")
	expectRun(t, "context add a"+cluster, exitConflict, "--force")
	expectRun(t, "context add b --token secret-b"+cluster, exitOK, "no")
	expectRun(t, "context add anonymous"+cluster, exitOK, "(login)")
	if out := expectRun(t, "context list -o json", exitOK, url); strings.Contains(out, "secret") {
		t.Errorf("the list shows a token: %s", out)
	}
	expectRun(t, "context use missing", exitNotFound, "missing")
	expectRun(t, "whoami", exitOK, "[secret-a]")
	expectRun(t, "whoami"+cluster, exitOK, "[]")
	expectRun(t, "context use b", exitOK, "")
	expectRun(t, "whoami", exitOK, "[secret-b]")

	t.Setenv("LOGGIA_TOKEN", "variable")
	expectRun(t, "whoami", exitOK, "[variable]")
	expectRun(t, "context remove b", exitOK, "")
	expectRun(t, "whoami", exitUsage, "none given")
	t.Setenv("LOGGIA_ADDRESS", "invalid://")
	expectRun(t, "whoami --context a", exitOK, "[secret-a]")
	expectRun(t, "whoami --context anonymous", exitOK, "[]")
	t.Setenv("LOGGIA_CONTEXT", "a")
	expectRun(t, "whoami", exitUsage, "both set")
}

func TestContextsIgnoreVariablesOfAnotherCluster(t *testing.T) {
	isolateUser(t)
	url, ca := serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"name": "[%s %s]"}`, r.URL.Query().Get("subscription"), strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "))
	})
	cluster := " --address " + url + " --cacert " + ca
	t.Setenv("LOGGIA_SUBSCRIPTION", "theirs")
	t.Setenv("LOGGIA_TOKEN", "variable")
	t.Setenv("LOGGIA_ADDRESS", url)
	expectRun(t, "context add same"+cluster, exitOK, "theirs")

	t.Setenv("LOGGIA_ADDRESS", "127.0.0.1:1")
	expectRun(t, "context add other"+cluster, exitOK, "")
	expectRun(t, "context add flags --subscription own --token flag"+cluster, exitOK, "")
	t.Setenv("LOGGIA_CACERT", ca)
	expectRun(t, "context add sibling"+cluster, exitOK, "")
	for name, want := range map[string]string{"same": "[theirs variable]", "other": "[ ]", "flags": "[own flag]", "sibling": "[ variable]"} {
		expectRun(t, "gallery show g --context "+name, exitOK, want)
	}
}
