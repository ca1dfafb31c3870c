package root

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"loggia/api/v1"
	"loggia/cmd/loggia/workflow/exit"
)

func TestMaintenanceNamesHostsAndStaysScriptable(t *testing.T) {
	isolateUser(t)
	var writes atomic.Int32
	var released atomic.Bool // the node is of 0.4.0
	url, ca := serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if r.Method != http.MethodGet {
			writes.Add(1)
		} else if r.URL.Path == "/v1/stranded-hosts" && released.Load() {
			w.WriteHeader(http.StatusNotFound)
			fmt.Fprint(w, `{"error": {"code": "NotFound"}}`)
			return
		}
		fmt.Fprint(w, `{"total": 1, "value": [{"name": "berlin-1", "reason": "old"}]}`)
	})
	for _, command := range []string{"operator ca activate", "operator ca retire", "members remove n", "region remove r"} {
		for _, old := range []bool{false, true} {
			released.Store(old)
			line, code, want := command+" --token t --cacert "+ca+" --address "+url, exit.OK, "berlin-1"
			if old {
				code, want = exit.Conflict, "cannot tell"
			}
			expectRun(t, line+" --dry-run", code, want)
			if expectRun(t, line, exit.OK, ""); writes.Swap(0) != 1 {
				t.Errorf("%s: want one write, and none from the dry run", command)
			}
		}
	}
}

func TestContextsAndHostFilesReachOtherRegions(t *testing.T) {
	isolateUser(t)
	var nodes atomic.Value
	var down atomic.Bool
	serve := func(region string) (string, string) {
		return serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
			if region == "west" && down.Load() {
				panic(http.ErrAbortHandler)
			}
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.Copy(io.Discard, r.Body)
			switch {
			case strings.HasSuffix(r.URL.Path, "/proxied"):
				fmt.Fprint(w, `{"addresses": ["https://proxy"]}`)
			case strings.HasSuffix(r.URL.Path, "/eastern"):
				fmt.Fprint(w, `{"region": "east"}`)
			default:
				fmt.Fprintf(w, `{"name": "%s-for-%s", "nodes": %s}`, region, r.Header.Get(v1.HomeRegionHeader), nodes.Load())
			}
		})
	}
	west, ca := serve("west")
	east, _ := serve("east")
	nodes.Store(fmt.Sprintf(`[{"url": %q, "region": "west"}, {"url": %q, "region": "east"}]`, west, east))
	expectRun(t, "context add c --token t --cacert "+ca+" --address "+west, exit.OK, west+" +1")
	expectRun(t, "host add h --scope g", exit.OK, "addresses:\n  - "+west+"\n  - "+east+"\nca:")
	expectRun(t, "host rotate eastern", exit.OK, "addresses:\n  - "+east+"\n  - "+west+"\nca:")
	expectRun(t, "host rotate proxied", exit.OK, "addresses:\n  - https://proxy\nca:")
	down.Store(true)
	expectRun(t, "whoami", exit.OK, "east-for-west")
}
