package root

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

	"loggia/cmd/loggia/workflow/exit"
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
	root := New("dev", &out, io.Discard)
	root.SetArgs(strings.Fields(line))
	err := root.ExecuteContext(t.Context())
	if exit.Code(err) != code || !strings.Contains(fmt.Sprint(&out, err), want) {
		t.Errorf("loggia %s: exit %d, want %d and %q:\n%s%v", line, exit.Code(err), code, want, &out, err)
	}
	return out.String()
}

func serveTLS(t *testing.T, handler http.HandlerFunc) (url, caFile string) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Loggia-Position", "c:1:1") // marks any JSON as a node's
		handler(w, r)
	}))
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
	expectRun(t, "whoami", exit.Usage, "loggia context")
	expectRun(t, "context add ../a"+cluster, exit.Usage, "context name")
	expectRun(t, "context add a", exit.Usage, "--address")
	expectRun(t, "context add a --token secret-a"+cluster, exit.OK, "yes")
	expectRun(t, "context add a"+cluster, exit.Conflict, "--force")
	expectRun(t, "context add b --token secret-b"+cluster, exit.OK, "no")
	expectRun(t, "context add anonymous"+cluster, exit.OK, "(login)")
	if out := expectRun(t, "context list -o json", exit.OK, url); strings.Contains(out, "secret") {
		t.Errorf("the list shows a token: %s", out)
	}
	expectRun(t, "context use missing", exit.NotFound, "missing")
	expectRun(t, "whoami", exit.OK, "[secret-a]")
	expectRun(t, "whoami"+cluster, exit.OK, "[]")
	expectRun(t, "context use b", exit.OK, "")
	expectRun(t, "whoami", exit.OK, "[secret-b]")

	t.Setenv("LOGGIA_TOKEN", "variable")
	expectRun(t, "whoami", exit.OK, "[variable]")
	expectRun(t, "context remove b", exit.OK, "")
	expectRun(t, "whoami", exit.Usage, "none given")
	t.Setenv("LOGGIA_ADDRESS", "invalid://")
	expectRun(t, "whoami --context a", exit.OK, "[secret-a]")
	expectRun(t, "whoami --context anonymous", exit.OK, "[]")
	t.Setenv("LOGGIA_CONTEXT", "a")
	expectRun(t, "whoami", exit.Usage, "both set")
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
	expectRun(t, "context add same"+cluster, exit.OK, "theirs")

	t.Setenv("LOGGIA_ADDRESS", "127.0.0.1:1")
	expectRun(t, "context add other"+cluster, exit.OK, "")
	expectRun(t, "context add flags --subscription own --token flag"+cluster, exit.OK, "")
	t.Setenv("LOGGIA_CACERT", ca)
	expectRun(t, "context add sibling"+cluster, exit.OK, "")
	for name, want := range map[string]string{"same": "[theirs variable]", "other": "[ ]", "flags": "[own flag]", "sibling": "[ variable]"} {
		expectRun(t, "gallery show g --context "+name, exit.OK, want)
	}
}
