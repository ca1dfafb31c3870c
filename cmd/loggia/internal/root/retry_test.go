package root

import (
	"fmt"
	"net/http"
	"os"
	"sync/atomic"
	"testing"

	"loggia/cmd/loggia/internal/exit"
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
