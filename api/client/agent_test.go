package client

import (
	"fmt"
	"net/http"
	"testing"

	"loggia/api/v1"
)

func TestAgentLeavesANodeWithoutALeader(t *testing.T) {
	node := func(result string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, result) }
	}
	c := clientFor(t, node(`{"cursor":"old","noLeader":true}`), node(`{"cursor":"new"}`))
	for _, want := range []string{"old", "new", "new"} {
		if got, err := c.SyncAgent(t.Context(), v1.AgentSync{}); err != nil || got.Cursor != want {
			t.Fatalf("%+v, %v; want the cursor %s", got, err, want)
		}
	}
}
