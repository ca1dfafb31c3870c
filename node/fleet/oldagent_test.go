package fleet

import (
	"fmt"
	"net/http"
	"testing"
)

// syncOfFirstAgent is a request of release 0.4.0, the first with an agent. Its verbs are the root and the cursor.
const syncOfFirstAgent = `{"report":{"machine":"m","session":"s","sequence":1,"hostname":"h","agent":"v0.4.0",
"platform":"linux/amd64","images":[{"follow":"g/i/latest","driver":"directory","current":"0.0.1",
"versions":[{"version":"0.0.1","root":%q}]}]},"cursor":%q,"waitSeconds":45}`

func TestOldAgentIsServedAndLearnsOfARevocation(t *testing.T) {
	withCluster(t, func(t *testing.T, c *cluster) {
		held := c.publish(1)
		root := c.View().OSRoot(c.View().Version(held))
		a := c.addHost("old")
		first := ended(a.send(0, fmt.Appendf(nil, syncOfFirstAgent, root, "")))
		if first.status != http.StatusOK || len(first.Revoked) != 0 || a.status().Agent.Version != "v0.4.0" {
			t.Fatalf("the first response is %+v", first)
		}

		poll := a.send(0, fmt.Appendf(nil, syncOfFirstAgent, root, first.Cursor))
		if len(poll) > 0 {
			t.Fatalf("the poll did not wait: %+v", <-poll)
		}
		c.revoke(held)
		got := ended(poll)
		if len(got.Revoked) != 1 || got.Revoked[0].Follow != "g/i/latest" || got.Revoked[0].Version != "0.0.1" {
			t.Errorf("the poll ended with %+v", got)
		}
	})
}
