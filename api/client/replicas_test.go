package client

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/v1"
)

// overloadedNode responds with 429 for a number of requests.
type overloadedNode struct {
	rejections int
	zone       string
}

func (n *overloadedNode) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	n.zone = r.Header.Get(v1.ZoneHeader)
	if n.rejections--; n.rejections >= 0 {
		w.Header().Set("Retry-After", "30")
		w.WriteHeader(http.StatusTooManyRequests)
	}
	return w.Result(), nil
}

func TestReadsWaitForAnOverloadedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, err := New(Options{Addresses: []string{"https://node.invalid"}, Zone: "2"})
		if err != nil {
			t.Fatal(err)
		}
		node := &overloadedNode{rejections: 10}
		c.http.Transport = node
		start := time.Now()
		nodes, err := c.Disk("g", "i", "1.0.0", -1).Tree(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer nodes.Close()
		if waited := time.Since(start); waited < 5*time.Minute || node.zone != "2" {
			t.Errorf("waited %v, sent zone %q", waited, node.zone)
		}
	})
}
