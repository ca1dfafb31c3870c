package main

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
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
	expectRun(t, "wait g/i/1.0.0 --token t --address "+url+" --cacert "+ca, exitDenied, "no role")
}
