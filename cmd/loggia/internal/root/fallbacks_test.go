package root

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"loggia/cmd/loggia/workflow/contexts"
	"loggia/cmd/loggia/workflow/exit"
)

func TestContextLearnsTheNodesOfItsRegion(t *testing.T) {
	isolateUser(t)
	var nodes atomic.Value
	var down atomic.Bool
	serve := func(name string) (string, string) {
		return serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
			if name != "second" && down.Load() {
				panic(http.ErrAbortHandler)
			}
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"name": %q, "regionNodes": [%s]}`, name, nodes.Load())
		})
	}
	first, ca := serve("first")
	second, _ := serve("second")
	balancer, _ := serve("balancer")
	nodes.Store("")
	expectRun(t, "context add before-join --token t --cacert "+ca+" --address "+first, exit.OK, "")
	nodes.Store(strings.ReplaceAll(fmt.Sprintf("%q, %q", first, second), "https://", ""))
	expectRun(t, "context add direct --token t --cacert "+ca+" --address "+first, exit.OK, first+" +1")
	expectRun(t, "context add balanced --token t --cacert "+ca+" --address "+balancer, exit.OK, "")
	expectRun(t, "whoami --context before-join", exit.OK, "first")
	expectRun(t, "whoami --context balanced", exit.OK, "balancer")

	down.Store(true)
	expectRun(t, "whoami --context direct", exit.OK, "second")
	expectRun(t, "whoami --context before-join", exit.OK, "second")
	expectRun(t, "doctor --context direct", 1, strings.TrimPrefix(second, "https://"))
	expectRun(t, "whoami --context balanced", exit.Unreachable, "")
	expectRun(t, "whoami --context direct --address "+first, exit.Unreachable, "")

	// The first node is removed, and the context is due for a refresh.
	nodes.Store(fmt.Sprintf("%q", strings.TrimPrefix(second, "https://")))
	if err := contexts.SetFallbacks("direct", []string{first}, contexts.Discovery{Fallbacks: []string{second}}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		expectRun(t, "whoami --context direct", exit.OK, "second")
	}
}
