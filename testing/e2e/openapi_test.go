//go:build full

package e2e

import (
	"bufio"
	"bytes"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"loggia/cluster/membership"
	"loggia/cluster/pki"
	"loggia/fsm/command"
	"loggia/gallery"
	"loggia/node/member"
	"loggia/testing/harness/signer"
	"loggia/transfer/wire"
)

// TestOpenAPI requires a successful, conforming response from every operation of the document.
func TestOpenAPI(t *testing.T) {
	t.Parallel()
	vendor := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(vendor.Close)
	c := startDev(t, "a,b,c", "--zones", "2", "--imports-allow", vendor.URL)
	proxy := newSpecProxy(t, c)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw})
	cli := c.with("LOGGIA_ADDRESS="+proxy.URL, "LOGGIA_SUBSCRIPTION=",
		"LOGGIA_CACERT="+writeIn(t, c.dir, "proxy.crt", string(ca)))
	cli.ok(t, "publish", image(t, filepath.Join(c.dir, "disk.raw"), 4, 1), "g/i/1.0.0")
	cli.with("XDG_CACHE_HOME="+t.TempDir()).ok(t, "pull", "g/i/1.0.0", "-o", filepath.Join(c.dir, "pulled.raw"))
	c.ok(t, "gallery", "create", "partners")
	c.ok(t, "share", "add", "partners", "--subscription-ids", "default")
	c.ok(t, "share", "community", "g", "--prefix", "public", "--publisher-email", "images@example.org",
		"--publisher-url", "https://example.org", "--eula", "https://example.org/terms")

	var noChunks bytes.Buffer
	if err := wire.NewWriter(&noChunks).End(); err != nil {
		t.Fatal(err)
	}
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)).Public().(ed25519.PublicKey)
	script := specScript{t: t, proxy: proxy, token: c.vars["LOGGIA_TOKEN"], variables: map[string]string{
		"IMAGE": "/galleries/g/images/i", "VERSION": "/galleries/g/images/i/versions/1.0.0", "UUID": uuid.NewString(),
		"PROXY": proxy.URL, "NO_CHUNKS": noChunks.String(), "NOW": time.Now().UTC().Format(time.RFC3339),
		"PUBLIC_KEY": base64.RawURLEncoding.EncodeToString(key)}}
	script.variables["BUNDLE"] = string(signer.New(t).Sign([]byte(c.run(t, "sign", "g/i/1.0.0", "--print-statement").out)))
	script.variables["VENDOR"] = vendor.URL
	script.checkEvents()
	script.checkAgent()
	script.checkPromotion(cli, filepath.Join(c.dir, "disk.raw"))
	for range 2 { // the vendor's file is empty, and the second import replaces the first
		cli.fails(t, 2, []string{"could not be imported"}, "import", vendor.URL+"/empty", "p/i/3.0.0")
	}
	script.run("204 DELETE /galleries/p/images/i/versions/3.0.0/failed-import")
	for line := range strings.Lines(repositoryFile(t, "testing/e2e/testdata/openapi.txt")) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			script.run(line)
		}
	}
	for id := range proxy.pending.Range {
		// bootstrapOwner succeeds once, and loggia dev has called it. The adoptions succeed only after a restore.
		if id != "bootstrapOwner" && id != "adoptLaterKey" && id != "adoptLaterDisk" {
			t.Errorf("%s never succeeded; add it to testdata/openapi.txt", id)
		}
	}
}

// specScript runs the lines of testdata/openapi.txt.
type specScript struct {
	t         *testing.T
	proxy     *specProxy
	token     string
	variables map[string]string
}

func (s specScript) send(method, path, body string) *http.Response {
	request, err := http.NewRequestWithContext(s.t.Context(), method, s.proxy.URL+"/v1"+path, strings.NewReader(body))
	if err != nil {
		s.t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+s.token)
	response, err := (&http.Client{Transport: s.proxy.Client().Transport, Timeout: waitTimeout}).Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	return response
}

func (s specScript) run(line string) {
	request, captures, _ := strings.Cut(line, " -> ")
	parts := append(strings.SplitN(os.Expand(request, s.variable), " ", 4), "")
	response := s.send(parts[1], parts[2], parts[3])
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || strconv.Itoa(response.StatusCode) != parts[0] {
		s.t.Errorf("%s: %s %.300s (read error: %v)", line, response.Status, body, err)
	}
	if bytes.HasPrefix(body, []byte(`{"value":[]`)) && parts[2] != "/takeover/list" { // That list has items only after a restore.
		s.t.Errorf("%s: an empty list does not test the schema of its items", line)
	}
	for name := range strings.FieldsSeq(captures) {
		if match := regexp.MustCompile(`"` + name + `":"([^"]*)"`).FindSubmatch(body); match != nil {
			s.variables[name] = string(match[1])
		}
	}
}

func (s specScript) variable(name string) string {
	if name == "JOIN_REQUEST" {
		return s.joinRequest()
	}
	return s.variables[name]
}

// joinRequest uses the captured join token for a node that never starts.
func (s specScript) joinRequest() string {
	token, err := membership.Parse(s.variables["token"])
	if err != nil {
		s.t.Fatal(err)
	}
	_, csr, err := pki.NewKey()
	if err != nil {
		s.t.Fatal(err)
	}
	node := gallery.Node{ID: gallery.NodeID(s.variables["UUID"]), Region: "spare", Address: s.proxy.Listener.Addr().String()}
	body, err := json.Marshal(member.JoinRequest{Token: token.ID, Secret: token.Secret[:], Node: node,
		Hosts: []string{"127.0.0.1"}, CSR: string(csr), Knows: command.CurrentVersion})
	if err != nil {
		s.t.Fatal(err)
	}
	return string(body)
}

// checkAgent sends the request that needs a host's credential.
func (s specScript) checkAgent() {
	const sync = ` POST /agent/sync {"report":{"machine":"m","session":"s","images":[{"follow":"g/i/latest","driver":"exec"}]}}`
	s.run(`200 POST /hosts {"name":"agent","scope":["g"]} -> token`)
	s.run("403" + sync)
	host := s
	host.token = s.variables["token"]
	host.run("200" + sync)
	s.run("204 DELETE /hosts/agent")
	host.run("401" + sync)
}

// checkPromotion promotes a rollout, which needs a host that reports the new version.
func (s specScript) checkPromotion(cli user, disk string) {
	cli.ok(s.t, "publish", disk, "p/i/1.0.0")
	cli.ok(s.t, "publish", disk, "p/i/2.0.0")
	cli.ok(s.t, "channel", "set", "p/i/stable", "1.0.0")
	s.run(`200 POST /hosts {"name":"canary","scope":["p"],"labels":{"ring":"canary"}} -> token`)
	host := s
	host.token = s.variables["token"]
	const sync = `200 POST /agent/sync {"report":{"machine":"m","session":"s","sequence":%d,` +
		`"images":[{"follow":"p/i/stable","driver":"exec","current":"%[1]d.0.0","versions":[{"version":"%[1]d.0.0"}]}]}}`
	host.run(fmt.Sprintf(sync, 1))
	cli.awaitReadyHosts(s.t, 1)
	cli.ok(s.t, "rollout", "start", "p/i/stable", "2.0.0", "--waves", "ring=canary,100%", "--soak", "1h")
	host.run(fmt.Sprintf(sync, 2))
	cli.awaitText(s.t, "soaking", "rollout", "status", "p/i/stable")
	cli.ok(s.t, "rollout", "promote", "p/i/stable")
	s.run("204 DELETE /hosts/canary")
}

// checkEvents validates the endless event stream up to its first version.
func (s specScript) checkEvents() {
	documented := s.proxy.doc.Paths.Value("/v1/events").Get.Responses.Status(http.StatusOK).Value
	response := s.send("GET", "/events?version=g/i/1.0.0", "")
	defer response.Body.Close()
	for lines := bufio.NewScanner(response.Body); lines.Scan(); {
		if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
			if err := matchesSchema(s.proxy.itemSchema(documented.Content["text/event-stream"]), []byte(data)); err != nil {
				s.t.Error(err)
			}
			if strings.Contains(data, `"replicas"`) {
				return
			}
		}
	}
	s.t.Error("the event stream ended without a version")
}
