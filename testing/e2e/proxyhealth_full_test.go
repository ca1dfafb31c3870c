//go:build full

package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

// The manual's configurations take writes beside a node without a leader, serve pulls without a quorum, and keep the
// cluster reachable while downloads are held.
func TestProxiesChooseNodes(t *testing.T) {
	t.Parallel()
	s, dir := balancedRegion(t), t.TempDir()
	disk := image(t, filepath.Join(dir, "disk"), 1, 1)
	s.ok(t, "publish", disk, "g/i/1.0.0")

	// Node c listens where the proxies reach it, and the leader does not.
	s.daemons["c"].stop(t)
	hidden := port(t)
	writeIn(t, s.home("c"), "loggia.yaml", strings.Replace(loadText(t, s.conf["c"]), "\nlisten:", "\nlisten: "+hidden+"\nadvertise:", 1))
	s.vars["LOGGIA_ADDRESS_C"] = "https://" + hidden
	s.begin("c")
	s.awaitHTTPStatus(t, s.address("c")+"/pullz", 200)
	s.awaitHTTPStatus(t, s.address("c")+"/readyz", 503)

	var proxies []*cluster
	for i, manual := range proxyConfigurations.FindAllStringSubmatch(repositoryFile(t, "docs/operations/scaling.md"), -1) {
		c := startProxy(t, s, manual[1], manual[2])
		proxies = append(proxies, c)
		once := c.user
		c.user = c.with("LOGGIA_RETRY_TIMEOUT=")
		writer := c.user // nginx learns of a node's state only from a request that fails
		if manual[1] == "haproxy" {
			c.awaitHTTPStatus(t, c.address("west")+"/readyz", 200)
			writer = once
		}
		for n := range 6 {
			writer.ok(t, "gallery", "create", fmt.Sprintf("g%d.%d", i, n))
		}
	}

	s.daemons["b"].stop(t)
	s.daemons["c"].stop(t)
	s.awaitHTTPStatus(t, s.address("a")+"/readyz", 503)
	for _, manual := range proxyConfigurations.FindAllStringSubmatch(repositoryFile(t, "docs/operations/scaling.md"), -1) {
		c := startProxy(t, s, manual[1], manual[2]) // a new HAProxy drops a node at its first failed check
		if manual[1] == "haproxy" {
			awaitText(t, filepath.Join(c.dir, "log"), "'healthy' has no server available")
		}
		c.with("LOGGIA_RETRY_TIMEOUT=").ok(t, "pull", "g/i/1.0.0", "-o", filepath.Join(c.dir, "pulled"))
		same(t, filepath.Join(c.dir, "pulled"), disk)
	}

	s.daemons["a"].stop(t)
	s.ok(t, "operator", "recover", "--data", s.dataDir("a"), "--new-secrets", "--hold-downloads", "--yes")
	s.begin("a")
	s.awaitOperatorToken(t, "a")
	s.awaitHTTPStatus(t, s.address("a")+"/pullz", 200) // the only check of a balancer that follows the manual of 0.10.0
	for _, c := range proxies {
		operator := c.with("LOGGIA_TOKEN=" + s.vars["LOGGIA_TOKEN"])
		operator.ok(t, "version", "revoke", "g/i/1.0.0", "--reason", "unsafe")
		operator.ok(t, "version", "revoke", "g/i/1.0.0", "--undo")
	}
}

// awaitHTTPStatus waits until 6 requests in a row get a status, each on a connection of its own.
func (c *cluster) awaitHTTPStatus(t *testing.T, url string, want int) {
	t.Helper()
	web := webFrom(t, c, "127.0.0.1")
	eventually(t, fmt.Sprint(want, " from ", url), func() error {
		for range 6 {
			response, err := web.Get(url)
			if err != nil {
				return err
			}
			response.Body.Close()
			if response.StatusCode != want {
				return fmt.Errorf("got %s", response.Status)
			}
		}
		return nil
	})
}
