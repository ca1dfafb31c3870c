package e2e

import (
	"encoding/json"
	"net/http"
	"path/filepath"
	"testing"

	"loggia/api/v1"
)

// postTwice sends a request twice with one request id, and returns the response, which must be the same both times.
func postTwice[T any](t *testing.T, c *cluster, path, body string) (result T) {
	t.Helper()
	post := func() answer {
		return c.sendRequest(t, http.MethodPost, c.address("a")+path, c.value("LOGGIA_TOKEN"), []byte(body), v1.RequestIDHeader, t.Name())
	}
	first, second := post(), post()
	if first.status >= 300 || second.body != first.body {
		t.Fatalf("got %d %s, then %d %s", first.status, first.body, second.status, second.body)
	}
	if err := json.Unmarshal([]byte(second.body), &result); err != nil {
		t.Fatal(err)
	}
	return result
}

// A client that lost a response repeats its request, and must get a secret that works.
func TestRepeatedRequestGetsItsSecret(t *testing.T) {
	t.Parallel()
	c := &startServers(t, []string{"a"}, nil).cluster
	logIn := func(t *testing.T, id, secret string) {
		c.with("LOGGIA_TOKEN=", "LOGGIA_CLIENT_ID="+id, "LOGGIA_CLIENT_SECRET="+secret).ok(t, "whoami")
	}
	var owner v1.Bootstrap
	t.Run("owner", func(t *testing.T) {
		owner = postTwice[v1.Bootstrap](t, c, "/v1/acl/bootstrap", `{}`)
		logIn(t, owner.ClientID, owner.ClientSecret)
	})
	t.Run("secret", func(t *testing.T) {
		logIn(t, owner.ClientID, postTwice[v1.Secret](t, c, "/v1/acl/principals/owner/secrets", `{}`).Secret)
		c.ok(t, "acl", "principal", "create", "other")
		if a := c.sendRequest(t, http.MethodPost, c.address("a")+"/v1/acl/principals/other/secrets", c.value("LOGGIA_TOKEN"), []byte(`{}`),
			v1.RequestIDHeader, t.Name()); a.status != http.StatusConflict {
			t.Errorf("the same request id for another principal: %d %s", a.status, a.body)
		}
	})
	t.Run("token", func(t *testing.T) {
		c.with("LOGGIA_TOKEN="+postTwice[v1.Token](t, c, "/v1/tokens", `{"name": "t"}`).Secret).ok(t, "whoami")
	})
	t.Run("join", func(t *testing.T) {
		postTwice[v1.JoinToken](t, c, "/v1/join-tokens", `{"region": "a"}`)
	})
	disk := image(t, filepath.Join(t.TempDir(), "disk"), 1, 1)
	t.Run("url", func(t *testing.T) {
		c.ok(t, "publish", disk, "g/i/1.0.0")
		postTwice[v1.DownloadURL](t, c, "/v1/galleries/g/images/i/versions/1.0.0/urls", `{}`)
	})
	t.Run("sas", func(t *testing.T) {
		snapshot := read[v1.Snapshot](t, c.user, "upload", disk, "--name", "s")
		for range 2 {
			if a := c.sendRequest(t, http.MethodPost, c.address("a")+snapshot.ID+"/beginGetAccess?api-version=2024-03-02", c.value("LOGGIA_TOKEN"),
				[]byte(`{"access": "Read", "durationInSeconds": 600}`), v1.RequestIDHeader, t.Name(), "Content-Type", "application/json"); a.status >= 300 {
				t.Errorf("got %d %s", a.status, a.body)
			}
		}
	})
}
