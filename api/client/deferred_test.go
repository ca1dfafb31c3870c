package client

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"loggia/api/v1"
	"loggia/internal/httpclient"
)

func TestBusyRegionIsLeftOnlyAfterAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var last string
		c, err := New(Options{Addresses: []string{"https://127.0.0.1:1"}, Region: "a",
			Nodes: []v1.NodeAddress{{URL: "https://127.0.0.1:2", Region: "b"}},
			Dial: func(_ context.Context, _, addr string) (net.Conn, error) {
				last = addr
				return nil, httpclient.ErrDeferred
			}})
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"127.0.0.1:1", "127.0.0.1:2"} {
			if _, err := c.SyncAgent(t.Context(), v1.AgentSync{}); err == nil || last != want {
				t.Errorf("tried %s last, want %s: %v", last, want, err)
			}
			<-time.After(retryTimeout)
		}
	})
}
