package root

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"loggia/cmd/loggia/workflow/exit"
)

func TestWaitDoesNotRetryADeniedStream(t *testing.T) {
	isolateUser(t)
	var attempts atomic.Int32
	url, ca := serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path != "/v1/events" {
			fmt.Fprint(w, `{"gallery": "g", "image": "i", "name": "1.0.0"}`)
		} else if attempts.Add(1) == 1 {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, `{"error": {"code": "Forbidden", "message": "no role"}}`)
		} else {
			http.NotFound(w, r)
		}
	})
	expectRun(t, "wait g/i/1.0.0 --token t --address "+url+" --cacert "+ca, exit.Denied, "no role")
}

func TestInterruptedWaitSaysThatReplicationContinues(t *testing.T) {
	isolateUser(t)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	url, ca := serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.URL.Path == "/v1/events" {
			interrupt()
			<-r.Context().Done()
		}
		fmt.Fprint(w, `{"gallery": "g", "image": "i", "name": "1.0.0"}`)
	})
	root := New("dev", io.Discard, io.Discard)
	root.SetArgs([]string{"wait", "g/i/1.0.0", "--token", "t", "--address", url, "--cacert", ca})
	err := root.ExecuteContext(ctx)
	if want := "stopped waiting; replication continues (see loggia status g/i/1.0.0)"; exit.Code(err) != exit.Interrupted || err.Error() != want {
		t.Errorf("exit %d: %v", exit.Code(err), err)
	}
}
