//go:build full

package e2e

import (
	"bytes"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/testing/harness/gotools"
)

// balancedRegion starts region west with the nodes a, b and c, which share a store and trust a proxy at 127.0.0.1.
func balancedRegion(t *testing.T) *servers {
	s := &servers{cluster: cluster{dir: t.TempDir(), vars: map[string]string{}}, t: t, regions: []string{"a", "b", "c"},
		conf: map[string]string{}, daemons: map[string]*daemon{}, program: loggia}
	for i, node := range s.regions {
		how := "bootstrap: true"
		if i > 0 {
			how = fmt.Sprintf("join: ['%s'], token: %s", strings.TrimPrefix(s.address("a"), "https://"),
				s.ok(t, "members", "join-token", "--region", "west", "--seat", "voter"))
		}
		writeIn(t, s.home(node), "loggia.yaml", "")
		s.configure(t, node, how, filepath.Join(s.dir, "store"), "trusted_proxies: [127.0.0.1]\n")
		writeIn(t, s.home(node), "loggia.yaml",
			strings.NewReplacer("region: "+node, "region: west", "rtt: 10ms, ", "").Replace(string(contents(t, s.conf[node]))))
		s.begin(node)
		if i == 0 {
			s.awaitOperatorToken(t, node)
		}
		s.ready(t, node)
	}
	s.awaitVoters(t)
	s.bootstrap(t)
	return s
}

var proxyConfigurations = regexp.MustCompile("(?s)```(nginx|haproxy)\n(.*?)```")

// startProxy runs a configuration of the manual in front of the nodes, and returns the cluster as its clients see it.
func startProxy(t *testing.T, s *servers, program, configuration string) *cluster {
	dir, listen, ca := t.TempDir(), port(t), s.vars["LOGGIA_CACERT"]
	cert := filepath.Join(dir, "fullchain.pem")
	if out, err := exec.Command("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
		"-keyout", cert+".key", "-out", cert, "-subj", "/CN=proxy", "-addext", "subjectAltName=IP:127.0.0.1").CombinedOutput(); err != nil {
		t.Fatalf("openssl: %v\n%s", err, out)
	}
	replace := []string{"192.0.2.1:443", listen, "gallery.example.org", "localhost", "/etc/ssl/gallery", dir, "/etc/loggia/ca.crt", ca}
	for i, node := range s.regions {
		replace = append(replace, fmt.Sprintf("192.0.2.1%d:7443", i+1), strings.TrimPrefix(s.address(node), "https://"))
	}
	if strings.Contains(configuration, "fullchain.pem") { // the proxy terminates TLS
		ca = cert
	}
	configuration = strings.NewReplacer(replace...).Replace(configuration)
	args := []string{"-db", "-f"}
	if program == "nginx" {
		for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
			configuration += fmt.Sprintf("%s_temp_path %s;\n", kind, kind)
		}
		configuration = "daemon off; master_process off; pid pid; error_log stderr; events {}\n" +
			"http { access_log off;\n" + configuration + "}\n"
		args = []string{"-p", dir, "-e", "stderr", "-c"}
	}
	args = append(args, writeIn(t, dir, "proxy.conf", configuration))
	proxy := startProgram(t, findProxy(t, program), filepath.Join(dir, "log"), args...)
	t.Cleanup(func() { proxy.kill(t) })
	c := &cluster{user: s.with("LOGGIA_ADDRESS=https://"+listen, "LOGGIA_CACERT="+ca, "XDG_STATE_HOME="+dir), dir: dir,
		vars: with(s.vars, "LOGGIA_ADDRESS_WEST", "https://"+listen)}
	c.vars["LOGGIA_CACERT"] = ca
	eventually(t, program+" to listen", func() error {
		conn, err := net.Dial("tcp", listen)
		if err == nil {
			conn.Close()
		}
		return err
	})
	return c
}

func findProxy(t *testing.T, program string) string {
	tools, _ := gotools.Dir() // without one, that candidate fails
	for _, candidate := range []string{program, "/usr/sbin/" + program, filepath.Join(tools, program)} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	t.Fatalf("%s is not installed; run scripts/setup.sh test", program)
	return ""
}

// webFrom returns a browser at a loopback address. It opens a connection for each request, so that a TCP balancer
// spreads them too.
func webFrom(t *testing.T, c *cluster, address string) *http.Client {
	web := c.web(t)
	transport := web.Transport.(*http.Transport)
	transport.DialContext = (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(address)}}).DialContext
	transport.TLSClientConfig.MinVersion, transport.DisableKeepAlives = tls.VersionTLS13, true
	web.Jar, _ = cookiejar.New(nil) // cannot fail without options
	return web
}

// fetchWith sends a request with header names and values, and returns the status and the body.
func fetchWith(t *testing.T, web *http.Client, method, url, body string, header ...string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	for pair := range slices.Chunk(header, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	resp, err := web.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(text)
}

func TestProxies(t *testing.T) {
	t.Parallel()
	s, issuer := balancedRegion(t), newProvider(t)
	s.ok(t, "acl", "issuer", "add", "corp", "--url", issuer.url, "--client-id", "loggia-cli", "--issuer-ca", issuer.ca, "--auto-create")
	manual := proxyConfigurations.FindAllStringSubmatch(repositoryFile(t, "docs/operations/scaling.md"), -1)
	if len(manual) != 3 {
		t.Fatalf("the manual has %d configurations, want 3", len(manual))
	}
	for i, name := range []string{"nginx", "haproxy-http", "haproxy-tcp"} {
		t.Run(name, func(t *testing.T) {
			c, g, seed := startProxy(t, s, manual[i][1], manual[i][2]), fmt.Sprint("g", i), uint64(10*i)
			file := image(t, filepath.Join(c.dir, "disk"), 24, seed)
			c.ok(t, "publish", file, g+"/i/1.0.0")
			t.Run("uploads and pull", func(t *testing.T) { proxiedUploads(t, c, g, file) })
			t.Run("page blob", func(t *testing.T) { proxiedPageBlob(t, c, g) })
			t.Run("feed", func(t *testing.T) { proxiedFeed(t, c, g, file) })
			t.Run("console", func(t *testing.T) { proxiedConsole(t, c, g) })
			t.Run("login", func(t *testing.T) {
				person := user{environment(t.TempDir(), "LOGGIA_ADDRESS="+c.address("west"), "LOGGIA_CACERT="+c.vars["LOGGIA_CACERT"])}
				if code, said := issuer.byDevice(t, person, "alice", "allowed"); code != 0 {
					t.Fatalf("exit %d: %s", code, said)
				}
				person.ok(t, "whoami")
			})
			t.Run("client addresses", func(t *testing.T) { proxiedAddresses(t, c, g, fmt.Sprint("127.0.1.", i+1)) })
			t.Run("the holder dies", func(t *testing.T) { proxiedFailover(t, s, c, g, seed+1) })
		})
	}
	t.Run("body limit", func(t *testing.T) {
		c := startProxy(t, s, "nginx", strings.Replace(manual[0][2], "client_max_body_size 0;", "", 1))
		r := c.run(t, "publish", image(t, filepath.Join(c.dir, "disk"), 24, 99), "limit/i/1.0.0")
		if r.code == 0 || !strings.Contains(r.err, "413") || !strings.Contains(r.err, "client_max_body_size") {
			t.Errorf("exit %d: %s", r.code, r.err)
		}
	})
	t.Run("reload", func(t *testing.T) {
		writeIn(t, s.home("a"), "loggia.yaml", strings.Replace(string(contents(t, s.conf["a"])), "[127.0.0.1]", "[127.0.0.9]", 1))
		s.daemons["a"].signal(t, syscall.SIGHUP)
		usesHeader := func(from string) bool {
			_, text := fetchWith(t, webFrom(t, &s.cluster, from), "GET", s.address("a")+"/metadata/endpoints", "",
				"X-Forwarded-Host", "public.example")
			return strings.Contains(text, "https://public.example")
		}
		eventually(t, "the new list to apply", func() error {
			if usesHeader("127.0.0.1") || !usesHeader("127.0.0.9") {
				return errors.New("the old one does")
			}
			return nil
		})
	})
}

func proxiedUploads(t *testing.T, c *cluster, g, file string) {
	out, bundle := filepath.Join(c.dir, "out"), filepath.Join(c.dir, "bundle")
	c.ok(t, "upload", file, "--name", g)
	c.ok(t, "app", "publish", file, g+"/app/1.0.0", "--install", "true", "--remove", "true")
	c.ok(t, "bundle", "create", g+"/i/1.0.0", "-o", bundle)
	c.ok(t, "version", "delete", g+"/i/1.0.0", "--yes")
	c.ok(t, "bundle", "import", bundle)
	if a := c.sendRequest(t, "PUT", c.address("west")+"/v1/galleries/"+g+"/images/i/versions/2.0.0/file", c.vars["LOGGIA_TOKEN"],
		contents(t, file)); a.status/100 != 2 {
		t.Errorf("file upload: %d %s", a.status, a.body)
	}
	c.ok(t, "pull", g+"/i/1.0.0", "-o", out)
	same(t, out, file)
}

func proxiedPageBlob(t *testing.T, c *cluster, name string) {
	a := newARM(t, c, "west")
	a.http = webFrom(t, c, "127.0.0.1")
	raw := image(t, filepath.Join(t.TempDir(), "raw"), 6, 4)
	vhd := contents(t, convert(t, raw, "vpc", raw+".vhd", "-o", "subformat=fixed,force_size=on"))
	disk := "/subscriptions/" + c.vars["LOGGIA_SUBSCRIPTION"] + "/resourceGroups/default/providers/Microsoft.Compute/disks/" + name
	a.want(200, "", "PUT", disk, diskBody("west", map[string]any{"createOption": "Upload", "uploadSizeBytes": len(vhd)}))
	sas := a.diskURL(disk, "Write")
	if !strings.HasPrefix(sas, c.address("west")+"/") {
		t.Fatalf("the SAS URL %s is not the proxy's", sas)
	}
	for offset := 0; offset < len(vhd); offset += 2 * mib {
		if status, body := a.blobRequest(sas, offset, vhd[offset:min(offset+2*mib, len(vhd))]); status != 201 {
			t.Fatalf("write at %d: %d %s", offset, status, body)
		}
	}
	a.succeeds(a.want(202, "", "POST", disk+"/endGetAccess", nil))
	if status, got := a.blobRequest(a.diskURL(disk, "Read")+"?format=raw", 0, nil); !bytes.Equal(got, vhd[:6*mib]) {
		t.Errorf("status %d, and the %d exported bytes differ", status, len(got))
	}
}

func proxiedFeed(t *testing.T, c *cluster, g, file string) {
	c.ok(t, "feed", "create", g, "--gallery", g)
	feed := c.awaitFeed(t, "west", g)
	if !strings.HasPrefix(feed.FilesURL, c.address("west")+"/") {
		t.Fatalf("the feed's URL %s is not the proxy's", feed.FilesURL)
	}
	c.runRecipe(t, feed, `
		curl -fsS -u "feed:$SECRET" -O "$FILES/i/SHA256SUMS" -O "$FILES/i/i-1.0.0.qcow2"
		sha256sum --ignore-missing -c SHA256SUMS
		qemu-img compare -f qcow2 -F raw i-1.0.0.qcow2 `+file)
}

func proxiedConsole(t *testing.T, c *cluster, g string) {
	base := c.address("west")
	for range 3 {
		browser := webFrom(t, c, "127.0.0.1")
		call := func(method, path, body string, header ...string) string {
			t.Helper()
			status, text := fetchWith(t, browser, method, base+path, body, append(header, "Loggia-Console", "1")...)
			if status != 200 {
				t.Fatalf("%s %s: %d %s", method, path, status, text)
			}
			return text
		}
		var link v1.ConsoleLink
		err := json.Unmarshal([]byte(call("POST", "/ui/auth/links", "", "Authorization", "Bearer "+c.vars["LOGGIA_TOKEN"])), &link)
		fragment, ok := strings.CutPrefix(link.URL, base+"/ui/#login=")
		if err != nil || !ok {
			t.Fatalf("login link %q: %v", link.URL, err)
		}
		node, code, _ := strings.Cut(fragment, ".")
		call("GET", "/ui/", "")
		call("POST", "/ui/auth/links/"+node, `{"code": "`+code+`"}`)
		for range 3 {
			call("GET", "/ui/api/v1/galleries/"+g, "", "Cookie", "padding="+strings.Repeat("x", 19000))
		}
	}
}

// proxiedAddresses has a client at the given address, which claims to be at another.
func proxiedAddresses(t *testing.T, c *cluster, g, address string) {
	base, web := c.address("west"), webFrom(t, c, address)
	const claimed = "198.51.100.7"
	for i := range 3 { // one for each node, so that two are forwarded to the leader
		id := fmt.Sprintf("%s-%d", g, i)
		if status, text := fetchWith(t, web, "PUT", fmt.Sprintf("%s/v1/galleries/%sx%d", base, g, i), `{"location": "west"}`,
			"Authorization", "Bearer "+c.vars["LOGGIA_TOKEN"], "X-Ms-Correlation-Request-Id", id,
			"X-Forwarded-For", claimed, "Loggia-Client-Address", claimed); status/100 != 2 {
			t.Fatalf("%d %s", status, text)
		}
	}
	for i := range 3 {
		a := c.sendRequest(t, "GET", fmt.Sprintf("%s/v1/activity?correlationId=%s-%d", base, g, i), c.vars["LOGGIA_TOKEN"], nil)
		if !strings.Contains(a.body, `"`+address+`"`) {
			t.Errorf("the activity log lacks the address %s: %s", address, a.body)
		}
	}
	login := func(web *http.Client, secret string) int {
		form := url.Values{"grant_type": {"client_credentials"}, "client_id": {c.vars["LOGGIA_CLIENT_ID"]},
			"client_secret": {secret}, "scope": {"https://gallery.loggia/x/.default"}}
		status, _ := fetchWith(t, web, "POST", base+"/adfs/oauth2/token", form.Encode(),
			"Content-Type", "application/x-www-form-urlencoded")
		return status
	}
	statuses := map[int]int{}
	for range 45 { // each node allows 10
		statuses[login(web, "wrong")]++
	}
	if statuses[429] < 15 {
		t.Errorf("failed logins are not limited: %v", statuses)
	}
	for range 3 {
		if status := login(webFrom(t, c, "127.0.2.1"), c.vars["LOGGIA_CLIENT_SECRET"]); status != 200 {
			t.Errorf("a login from another address: status %d", status)
		}
	}
}

// proxiedFailover kills the node that holds an upload in the middle of a publish.
func proxiedFailover(t *testing.T, s *servers, c *cluster, g string, seed uint64) {
	file := image(t, filepath.Join(t.TempDir(), "disk"), 64, seed)
	link, address := startGate(t, c.address("west"), unlimitedBudget, -1)
	link.slow.Store(int64(50 * time.Millisecond))
	publish := c.with("LOGGIA_ADDRESS="+address).command("publish", file, g+"/failover/1.0.0")
	var said bytes.Buffer
	publish.Stderr = &said
	if err := publish.Start(); err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(3*waitTimeout, func() { _ = publish.Process.Signal(os.Kill) }).Stop()
	var holder string
	eventually(t, "a node to hold the upload", func() error {
		for _, holder = range s.regions {
			if unlimitedBudget-link.left() > 6*mib &&
				strings.Contains(s.sendRequest(t, "GET", s.address(holder)+"/metrics", s.vars["LOGGIA_TOKEN"], nil).body, "\nloggia_uploads_open 1") {
				return nil
			}
		}
		return errors.New("none does")
	})
	s.daemons[holder].kill(t)
	link.slow.Store(0)
	if err := publish.Wait(); err != nil {
		t.Errorf("publish: %v\n%s", err, &said)
	}
	c.ok(t, "verify", file, g+"/failover/1.0.0")
	s.begin(holder)
	s.ready(t, holder)
}
