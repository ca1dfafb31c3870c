package root

import (
	"fmt"
	"net/http"
	"os"
	"sync/atomic"
	"testing"

	"loggia/api/respond"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/gallery"
)

// TestMain keeps the tests that expect an unreachable cluster from waiting for it.
func TestMain(m *testing.M) {
	if err := os.Setenv("LOGGIA_RETRY_TIMEOUT", "0"); err != nil {
		panic(err)
	}
	m.Run()
}

func TestCommandsWaitForANodeThatRestarts(t *testing.T) {
	isolateUser(t)
	var failures atomic.Int32
	url, ca := serveTLS(t, func(w http.ResponseWriter, _ *http.Request) {
		if failures.Add(-1) >= 0 {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"name": "back"}`)
	})
	for _, tc := range []struct {
		timeout  string
		failures int32
		code     int
		want     string
	}{
		{"", 1, exit.OK, "back"},
		{"0", 1, exit.Unreachable, "EOF"},
		{"100ms", 1000, exit.Unreachable, "EOF"},
		{"soon", 0, exit.Usage, "LOGGIA_RETRY_TIMEOUT"},
		{"-1s", 0, exit.Usage, "LOGGIA_RETRY_TIMEOUT"},
	} {
		t.Setenv("LOGGIA_RETRY_TIMEOUT", tc.timeout)
		failures.Store(tc.failures)
		expectRun(t, "whoami --token t --address "+url+" --cacert "+ca, tc.code, tc.want)
	}
}

func TestLostResponseDecidesTheExitCode(t *testing.T) {
	isolateUser(t)
	var lost atomic.Bool
	url, ca := serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete && !lost.Swap(true) {
			panic(http.ErrAbortHandler)
		}
		respond.Error(nil, w, r, gallery.ErrUnauthenticated)
	})
	expectRun(t, "acl issuer remove corp --token t --address "+url+" --cacert "+ca, exit.NoLeader, "may have happened")
}

func TestWaitsDoNotRepeatAWrongCA(t *testing.T) {
	isolateUser(t)
	url, _ := serveTLS(t, http.NotFound)
	for _, line := range []string{"wait g/i/stable --hosts", "wait g/i/1.0.0"} {
		expectRun(t, line+" --timeout 20s --token t --address "+url, exit.Unreachable, "certificate")
	}
}

func TestOlderNodesNeedAnUpgrade(t *testing.T) {
	isolateUser(t)
	onlyReads := http.NewServeMux()
	onlyReads.HandleFunc("GET /", http.NotFound)
	update := func(node http.HandlerFunc, code int, want string) {
		t.Helper()
		url, ca := serveTLS(t, node)
		expectRun(t, "acl issuer update corp --group-claim groups --token t --address "+url+" --cacert "+ca, code, want)
	}
	for _, node := range []http.HandlerFunc{
		onlyReads.ServeHTTP,
		func(w http.ResponseWriter, r *http.Request) {
			respond.Error(nil, w, r, respond.Decode(w, r, &struct{}{}))
		},
		func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set(v1.UnsupportedHeader, v1.UnsupportedRoute)
			respond.Error(nil, w, r, gallery.ErrNotFound)
		},
	} {
		update(node, exit.Conflict, "upgrade all nodes")
	}
	update(func(w http.ResponseWriter, r *http.Request) { respond.Error(nil, w, r, gallery.ErrNotFound) }, exit.NotFound, "")
	update(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusMethodNotAllowed) }, exit.Unreachable, "proxy")
}
