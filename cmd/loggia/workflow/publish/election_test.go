package publish

import (
	"encoding/json"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/gallery"
)

func TestPublishWaitsForANodeWithALeader(t *testing.T) {
	var strongReads atomic.Int32
	balancer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		var response any = v1.Identity{Region: "east"}
		if r.URL.Query().Get("consistency") != "strong" {
			response = v1.Status{Region: "west"}
		} else if strongReads.Add(1) == 1 {
			var refusal v1.ErrorBody
			refusal.Error.Code = string(gallery.ErrNoLeader)
			response = refusal
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_ = json.NewEncoder(w).Encode(response)
	}))
	defer balancer.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: balancer.Certificate().Raw})
	cl, err := client.New(client.Options{Addresses: []string{balancer.URL}, Token: "t", CAPEM: string(ca)})
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()

	connected, _, err := Publisher{Client: cl}.regions(t.Context(), "publish")
	if err != nil || connected != "east" {
		t.Errorf("connected to %q, %v; want the region of the node with a leader", connected, err)
	}
}
