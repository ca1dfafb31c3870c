package e2e

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

// provider is a certified OpenID provider in a process of its own (testing/harness/oidcop).
type provider struct {
	url, ca string
}

var buildProvider = sync.OnceValues(func() (string, error) {
	dir := filepath.Dir(loggia)
	if err := build("../harness/oidcop", dir); err != nil {
		return "", fmt.Errorf("build the OpenID provider: %w", err)
	}
	return filepath.Join(dir, "oidcop"), nil
})

func newProvider(t *testing.T) *provider {
	t.Helper()
	bin, err := buildProvider()
	if err != nil {
		t.Fatal(err)
	}
	p := &provider{ca: filepath.Join(t.TempDir(), "op.pem")}
	cmd := exec.Command(bin, "-ca", p.ca)
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stdin.Close() // makes it exit
		if err := cmd.Wait(); err != nil {
			t.Errorf("the OpenID provider: %v", err)
		}
	})
	line, err := bufio.NewReader(stdout).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	p.url = strings.TrimSpace(line)
	return p
}

// browser returns an HTTP client that keeps cookies and trusts the provider.
func (p *provider) browser(t *testing.T) *http.Client {
	t.Helper()
	pem, err := os.ReadFile(p.ca)
	if err != nil {
		t.Fatal(err)
	}
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(pem)
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	tr := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pool}}
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Jar: jar, Timeout: waitTimeout}
}

// login is a running `loggia login`.
type login struct {
	cmd    *exec.Cmd
	says   *bufio.Reader
	rest   bytes.Buffer
	cancel context.CancelFunc
}

func (u user) login(t *testing.T, args ...string) *login {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	l := &login{cmd: exec.CommandContext(ctx, loggia, append([]string{"login"}, args...)...), cancel: cancel}
	l.cmd.Env = u.env
	out, err := l.cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	l.says = bufio.NewReader(io.TeeReader(out, &l.rest))
	if err := l.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return l
}

// line returns the text that the command prints after a prefix.
func (l *login) line(t *testing.T, word string) string {
	t.Helper()
	text, err := l.says.ReadString('\n')
	if err != nil || !strings.HasPrefix(text, word) {
		t.Fatalf("login says %q, %v; want %s...", l.rest.String(), err, word)
	}
	return strings.TrimSpace(strings.TrimPrefix(text, word))
}

// ended waits for the command and returns its exit code and output.
func (l *login) ended() (int, string) {
	_, _ = io.Copy(io.Discard, l.says)
	_ = l.cmd.Wait() // the caller checks the exit code
	l.cancel()
	return l.cmd.ProcessState.ExitCode(), l.rest.String()
}

func submit(t *testing.T, b *http.Client, to string, form url.Values) string {
	t.Helper()
	resp, err := b.PostForm(to, form)
	if err != nil {
		t.Fatal(err)
	}
	return page(t, resp)
}

func page(t *testing.T, resp *http.Response) string {
	t.Helper()
	defer resp.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
	if err != nil || resp.StatusCode >= 400 {
		t.Fatalf("%s: %s %s %v", resp.Request.URL, resp.Status, raw, err)
	}
	return string(raw)
}

func visit(t *testing.T, b *http.Client, to string) string {
	t.Helper()
	resp, err := b.Get(to)
	if err != nil {
		t.Fatal(err)
	}
	return page(t, resp)
}

// byDevice logs a user in with a device code. action is "allowed" or "denied".
func (p *provider) byDevice(t *testing.T, u user, name, action string) (int, string) {
	t.Helper()
	l := u.login(t, "--device")
	where, code := l.line(t, "open "), l.line(t, "and type ")
	b := p.browser(t)
	visit(t, b, where)
	submit(t, b, p.url+"/device/login", url.Values{"user_code": {code}, "username": {name}, "password": {"verysecure"}})
	visit(t, b, p.url+"/device/confirm?action="+action)
	return l.ended()
}

var hidden = regexp.MustCompile(`name="id" value="([^"]+)"`)

// byBrowser logs a user in through a browser on this machine.
func (p *provider) byBrowser(t *testing.T, u user, name string) (int, string) {
	t.Helper()
	l := u.login(t, "--browser")
	b := p.browser(t)
	form := hidden.FindStringSubmatch(visit(t, b, l.line(t, "open ")))
	if form == nil {
		t.Fatal("the provider shows no form")
	}
	if got := submit(t, b, p.url+"/login/username", url.Values{"id": {form[1]}, "username": {name}, "password": {"verysecure"}}); !strings.Contains(got, "You are logged in") {
		t.Errorf("the browser shows %q", got)
	}
	return l.ended()
}

var savedTokenText = regexp.MustCompile(`"token": "([^"]+)"`)

// savedToken reads the token from a user's credentials file.
func savedToken(t *testing.T, u user) string {
	t.Helper()
	for _, e := range u.env {
		dir, ok := strings.CutPrefix(e, "XDG_CONFIG_HOME=")
		if !ok {
			continue
		}
		b, err := os.ReadFile(filepath.Join(dir, "loggia", "logins.json"))
		if err != nil {
			t.Fatal(err)
		}
		if m := savedTokenText.FindSubmatch(b); m != nil {
			return string(m[1])
		}
	}
	t.Fatal("no login was kept")
	return ""
}
