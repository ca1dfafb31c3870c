//go:build full

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/node/apitable"
	"loggia/testing/harness/fakes3"
)

// webCaller sends requests with a token, or without one if it is empty.
type webCaller struct {
	client *http.Client
	token  string
}

// newWebCaller also logs in to the console, if the token allows that.
func (s *servers) newWebCaller(t *testing.T, region, token string) webCaller {
	c := webCaller{client: s.web(t), token: token}
	c.client.Jar, _ = cookiejar.New(nil) // fails only for options
	c.send(t, "POST", s.address(region)+"/ui/auth/token", fmt.Sprintf(`{"token":%q}`, token))
	return c
}

// send returns the status, and what has arrived of the body when it ends or stalls.
func (c webCaller) send(t *testing.T, method, url, body string) (int, string) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return 0, err.Error()
	}
	req.Header.Set("Loggia-Console", "1")
	req.Header.Set("Content-Type", "application/json")
	if c.token != "" {
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	resp, err := c.client.Do(req)
	if err != nil {
		t.Errorf("%s %s: %v", method, url, err)
		return 0, ""
	}
	defer resp.Body.Close()
	if resp.Header.Get("Content-Type") == "text/event-stream" {
		time.AfterFunc(time.Second, cancel)
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, mib)) // a stream ends with an error
	return resp.StatusCode, string(text)
}

// startEchoVault serves a transit engine that wraps a key by giving it a prefix.
func startEchoVault(t *testing.T) *httptest.Server {
	vault := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var in struct{ Plaintext, Ciphertext string }
		_ = json.NewDecoder(r.Body).Decode(&in) // a read has no body
		fmt.Fprintf(w, `{"data":{"name":"key","ciphertext":"vault:v1:%s","plaintext":%q}}`,
			in.Plaintext, strings.TrimPrefix(in.Ciphertext, "vault:v1:"))
	}))
	t.Cleanup(vault.Close)
	return vault
}

// markedCluster has a mark in the location of every store, key provider and proxy. Region a has a directory and a key
// file, b has a bucket, and c has Vault. The image named like a region has version 1.0.0 there.
type markedCluster struct {
	*servers
	bucket   *fakes3.Server
	vault    *httptest.Server
	source   string   // of imports, behind a proxy that is down
	marks    []string // what only operators and the log may show
	download map[string]string
}

func startMarkedCluster(t *testing.T) *markedCluster {
	dir, proxy := t.TempDir(), port(t)
	m := &markedCluster{
		bucket:   fakes3.Start(t, "marked-bucket"),
		vault:    startEchoVault(t),
		source:   "http://" + port(t),
		download: map[string]string{},
	}
	m.marks = []string{"marked-store", "marked-key", "marked-bucket", "marked-prefix", "marked-mount",
		strings.TrimPrefix(m.vault.URL, "http://"), proxy}
	stores := map[string]string{
		"a": filepath.Join(dir, "marked-store"),
		"b": fmt.Sprintf("- {name: main, kind: s3, s3: {endpoint: '%s', ca_file: %s, bucket: marked-bucket, prefix: marked-prefix, "+
			"region: r, style: path, access_key: %s, secret_key: %s}}", m.bucket.Endpoint, m.bucket.CAFile, fakes3.AccessKey, fakes3.SecretKey),
	}
	keys := map[string]string{
		"a": "key_file: " + writeIn(t, dir, "marked-key", newKeyLine()),
		"c": fmt.Sprintf("vault: {address: '%s', insecure: true, mount: marked-mount, token_file: %s}",
			m.vault.URL, writeIn(t, dir, "token", "token")),
	}
	imports := fmt.Sprintf("imports: {allow: ['%s'], networks: [127.0.0.0/8], proxy: 'http://%s'}\n", m.source, proxy)
	m.servers = startPreparedServers(t, []string{"a", "b", "c"}, stores, imports, func(s *servers, region string) {
		s.setEncryption(t, region, "cache_ttl: 1s, "+keys[region])
	})

	m.at("c").ok(t, "encryption-set", "create", "set")
	m.ok(t, "publish", image(t, filepath.Join(dir, "a"), 1, 1), "g/a/1.0.0")
	m.at("b").ok(t, "publish", image(t, filepath.Join(dir, "b"), 1, 2), "g/b/1.0.0")
	m.at("c").ok(t, "publish", image(t, filepath.Join(dir, "c"), 1, 3), "g/c/1.0.0", "--encryption-set", "set",
		"--regions", "c,a", "--wait", "all")
	m.ok(t, "feed", "create", "public", "--gallery", "g", "--anonymous")
	m.ok(t, "feed", "create", "private", "--gallery", "g")
	m.awaitText(t, `"pendingVersions": 0`, "feed", "show", "private", "-o", "json")
	for _, region := range m.regions {
		m.download[region] = read[v1.DownloadURL](t, m.at(region), "url", "g/"+region+"/1.0.0").URL
	}
	m.vars["dir"] = dir
	return m
}

// breakAll breaks everything that has a mark, and waits until the cluster has noticed.
func (m *markedCluster) breakAll(t *testing.T) {
	dir := m.vars["dir"]
	m.ok(t, "image", "create", "g/mirrored")
	m.at("c").ok(t, "mirror", "create", "g/mirrored", "--url", m.source+"/disk.raw", "--checksums", m.source+"/SUMS", "--no-wait")
	m.at("c").ok(t, "import", m.source+"/disk.raw", "g/c/2.0.0", "--wait", "none")
	m.daemons["a"].stop(t)
	if err := os.Rename(filepath.Join(dir, "marked-store"), filepath.Join(dir, "unmounted")); err != nil {
		t.Fatal(err)
	}
	m.begin("a")
	m.awaitText(t, storeUnavailable, "store", "list", "-o", "json")
	if err := os.Remove(filepath.Join(dir, "marked-key")); err != nil {
		t.Fatal(err)
	}
	m.vault.Close()
	m.bucket.SetRules(func(r fakes3.Request) *fakes3.Refusal {
		return &fakes3.Refusal{Status: http.StatusForbidden, Code: "AccessDenied", Message: "no access to marked-bucket and " + r.Key}
	})
	m.at("c").ok(t, "publish", image(t, filepath.Join(dir, "late"), 1, 4), "g/b/2.0.0", "--regions", "c,b", "--wait", "none")

	// The operator must learn each location, or the search for the marks would prove nothing.
	within(t, 3*time.Minute, "the operator to see every mark", func() error {
		seen := m.run(t, "status", "-o", "json").out + loadText(t, m.daemons["c"].log)
		for _, mark := range m.marks {
			if !strings.Contains(seen, mark) {
				return errors.New(mark)
			}
		}
		return nil
	})
	m.awaitText(t, "the proxy is unreachable", "mirror", "show", "g/mirrored")
	m.awaitText(t, "store denied access", "status", "g/b/2.0.0", "-o", "json")
}

// readRoutes returns the paths that can tell of a region's versions, in all APIs.
func (m *markedCluster) readRoutes(t *testing.T, region string) (paths []string) {
	version := read[v1.Version](t, m.user, "version", "show", "g/"+region+"/1.0.0")
	subscription := strings.Split(version.ID, "/")[2]
	query := "?subscription=" + subscription
	for _, names := range [][2]string{{region, "1.0.0"}, {region, "2.0.0"}, {"mirrored", "latest"}} {
		values := map[string]string{"g": "g", "i": names[0], "v": names[1], "lun": "os", "file": "disk.raw", "region": region,
			"name": "main", "feed": "private"}
		for _, route := range (apitable.Handlers{}).Table() {
			if pattern, ok := strings.CutPrefix(route.Pattern, "GET "); ok {
				fill := func(variable string) string { return values[strings.Trim(variable, "{}")] }
				paths = append(paths, routeVariable.ReplaceAllStringFunc(pattern, fill)+query)
			}
		}
		paths = append(paths, "/v1/events"+query+"&version=g/"+names[0]+"/"+names[1],
			"/ui/data/versions"+query+"&gallery=g&image="+names[0])
	}
	for _, view := range []string{"galleries", "images", "releases", "attention"} {
		paths = append(paths, "/ui/data/"+view+query+"&gallery=g")
	}

	versions := strings.TrimSuffix(version.ID, "/1.0.0")
	for _, id := range []string{versions, versions + "/1.0.0", versions + "/2.0.0"} {
		paths = append(paths, id+"?api-version=2024-03-03", id+"?api-version=2024-03-03&$expand=ReplicationStatus")
	}
	paths = append(paths, "/subscriptions/"+subscription+"/providers/Microsoft.Compute/diskEncryptionSets?api-version=2024-03-02")
	for _, feed := range []string{"public", "private"} {
		paths = append(paths, fmt.Sprintf("/feeds/files/%s/%s/%[2]s-1.0.0.qcow2", feed, region),
			fmt.Sprintf("/feeds/simplestreams/%s/images/%s/1.0.0/disk.qcow2", feed, region))
	}
	_, sum := m.newWebCaller(t, region, m.vars["LOGGIA_TOKEN"]).send(t, "GET",
		fmt.Sprintf("%s/feeds/files/private/%s/%[2]s-1.0.0.qcow2.sha256", m.address(region), region), "")
	return append(paths, "/readyz", "/v2/public/"+region+"/blobs/sha256:"+sum[:64], "/v2/private/"+region+"/blobs/sha256:"+sum[:64],
		strings.TrimPrefix(m.download[region], m.address(region)))
}

// TestOutagesHideLocations searches the responses to every kind of caller but the operator for the marks.
func TestOutagesHideLocations(t *testing.T) {
	t.Parallel()
	m := startMarkedCluster(t)
	id := read[v1.Gallery](t, m.user, "gallery", "show", "g").ID
	m.ok(t, "acl", "tenant", "create", "other")
	m.ok(t, "acl", "principal", "create", "guest", "--tenant", "other")
	m.ok(t, "acl", "principal", "create", "owner")
	m.ok(t, "acl", "role", "assign", "Reader", "guest", "--scope", id)
	m.ok(t, "acl", "role", "assign", "Owner", "owner", "--scope", strings.Join(strings.Split(id, "/")[:3], "/"))
	tokens := map[string]string{
		"anonymous":    "",
		"other tenant": m.ok(t, "token", "create", "guest", "--principal", "guest"),
		"owner":        m.ok(t, "token", "create", "owner", "--principal", "owner"),
		"feed reader":  read[v1.Feed](t, m.user, "feed", "show", "private").Secret,
		"host":         read[struct{ Token string }](t, m.user, "host", "add", "shop", "--scope", "g").Token,
	}
	m.breakAll(t)

	marks := regexp.MustCompile(strings.Join(append(m.marks, strings.TrimPrefix(m.bucket.Endpoint, "https://"), m.dir), "|"))
	var walkers sync.WaitGroup
	for _, region := range m.regions {
		paths := m.readRoutes(t, region)
		for name, token := range tokens {
			caller := m.newWebCaller(t, region, strings.TrimSpace(token))
			walkers.Go(func() {
				outages := 0
				for _, path := range paths {
					status, body := caller.send(t, "GET", m.address(region)+path, "")
					if marks.MatchString(body) {
						t.Errorf("%s learns %s from %s in %s: %.2000s", name, marks.FindString(body), path, region, body)
					}
					if status == http.StatusServiceUnavailable {
						outages++
					}
				}
				if outages == 0 {
					t.Errorf("%s saw no outage in %s", name, region)
				}
			})
		}
	}
	walkers.Wait()

	owner := m.with("LOGGIA_TOKEN="+strings.TrimSpace(tokens["owner"]), "LOGGIA_RETRY_TIMEOUT=0")
	for _, line := range []string{"version list g/a", "status g/b/2.0.0", "ls g", "encryption-set list", "activity",
		"encryption-set rotate set", "mirror create g/b --dry-run --url " + m.source + "/a.raw --checksums " + m.source + "/SUMS"} {
		if r := owner.run(t, strings.Fields(line)...); r.code == 2 || marks.MatchString(r.out+r.err) {
			t.Errorf("%s: exit %d\n%s%s", r.name(), r.code, r.out, r.err)
		}
	}
	if _, body := m.newWebCaller(t, "b", m.vars["LOGGIA_TOKEN"]).send(t, "GET",
		m.address("b")+"/v1/galleries/g/images/b/versions/1.0.0/disks/os/content/b.raw", ""); !marks.MatchString(body) {
		t.Errorf("the operator's own request does not show the location: %.500s", body)
	}
	for _, region := range m.regions {
		upload := fmt.Sprintf(`{"id":"6a1b8f04-0000-4000-8000-00000000000%s","size":512,"target":"%s/images/a/versions/3.0.0"}`, region, id)
		_, body := m.newWebCaller(t, region, strings.TrimSpace(tokens["owner"])).send(t, "POST", m.address(region)+"/v1/uploads", upload)
		if marks.MatchString(body) {
			t.Errorf("an upload in %s: %s", region, body)
		}
	}
}
