//go:build compare

package lastrelease

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// observation is what one step has shown.
type observation struct {
	Step, Stderr string
	Facts        []string
}

// session is one CLI against a development cluster of two regions.
type session struct {
	t          *testing.T
	cli, dir   string
	env        []string
	variables  map[string]string
	transcript []observation
}

func startSession(t *testing.T, cli, server string) *session {
	s := &session{t: t, cli: cli, dir: t.TempDir()}
	s.env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "LOGGIA_NO_PROMPT=1"}
	s.writeInputs()
	web := httptest.NewServer(http.FileServer(http.Dir(s.dir)))
	t.Cleanup(web.Close)
	s.variables = map[string]string{"WEB": web.URL, "DATA": filepath.Join(s.dir, "data")}

	dev := exec.CommandContext(t.Context(), server, "dev", "--port", "0", "--regions", "west,east", "--data", s.variables["DATA"],
		"--env-file", "env", "--imports-allow", web.URL, "--log-level", "error")
	dev.Dir, dev.Env, dev.Stderr = s.dir, s.env, t.Output()
	dev.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	check(t, dev.Start())
	t.Cleanup(func() { _ = dev.Wait() }) // the end of the test's context kills it
	var exports []byte
	for deadline := time.Now().Add(2 * time.Minute); len(exports) == 0; time.Sleep(100 * time.Millisecond) {
		if exports, _ = os.ReadFile(filepath.Join(s.dir, "env")); time.Now().After(deadline) {
			t.Fatal("the cluster did not start")
		}
	}
	for variable, name := range map[string]string{"LOGGIA_ADDRESS": "WEST", "LOGGIA_TOKEN": "ADMIN", "LOGGIA_CACERT": "CA"} {
		s.variables[name] = string(regexp.MustCompile(variable + `=['"]?([^'"\s]+)`).FindSubmatch(exports)[1])
		s.env = append(s.env, variable+"="+s.variables[name])
	}
	return s
}

// client trusts what the CA file holds now, since the cases of the writing commands rotate the CA.
func (s *session) client() *http.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(read(s.t, s.variables["CA"])))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	return &http.Client{Timeout: time.Minute, Transport: transport}
}

func (s *session) writeInputs() {
	key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), bytes.Repeat([]byte{7}, 32))
	check(s.t, err)
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	public, _ := x509.MarshalPKIXPublicKey(key.Public())
	point, _ := key.PublicKey.Bytes()
	encode := base64.RawURLEncoding.EncodeToString
	s.write("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	s.write("pub.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public})))
	s.write("public.jwk", fmt.Sprintf(`{"kty": "EC", "crv": "P-256", "x": %q, "y": %q}`, encode(point[1:33]), encode(point[33:])))
	s.write("old.raw", strings.Repeat("old\x00", 1024))
	s.write("new.raw", strings.Repeat("new\x00", 1024))
	s.write("agent.deb", "package")
	s.write("prices.yaml", "currency: EUR")
}

func (s *session) write(name, content string) {
	check(s.t, os.WriteFile(filepath.Join(s.dir, name), []byte(content), 0o600))
}

var variable = regexp.MustCompile(`\$[A-Z]+`)

func (s *session) expand(text string) string {
	return variable.ReplaceAllStringFunc(text, func(name string) string { return s.variables[name[1:]] })
}

// timingDependent matches the steps whose numbers depend on timing or on the machine.
var timingDependent = regexp.MustCompile(`^(GET /v1/)?(status( -o json)?$|members|store|region (list|show)|regions|doctor|cost|usage|` +
	`activity|rollout|feed|bundle show|verify --region|operator (collect|backup|raft))`)

func (s *session) record(step, out, stderr string, facts ...string) {
	facts = append(facts, factsOf(strings.ReplaceAll(out, s.dir, "*"), timingDependent.MatchString(step))...)
	s.transcript = append(s.transcript, observation{step, stderr, facts})
}

// run records a command of the CLI, and returns its standard output and its exit code.
func (s *session) run(line string) (string, int) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*time.Minute)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, s.cli, strings.Fields(s.expand(line))...)
	cmd.Dir, cmd.Env, cmd.Stderr = s.dir, s.env, &stderr
	out, err := cmd.Output()
	code := cmd.ProcessState.ExitCode()
	if code < 0 {
		s.t.Fatalf("%s: %v\n%s", line, err, &stderr)
	}
	s.record(line, string(out), stderr.String(), fmt.Sprint("exit ", code))
	return string(out), code
}

var metricValues = regexp.MustCompile(`(?m)="[^"]*"| [-+\d.eNaInf]+$|^# HELP.*`)

// request records an HTTP request "METHOD PATH [BODY]" with the operator's token.
func (s *session) request(line string) {
	parts := append(strings.SplitN(s.expand(line), " ", 3), "")
	r, err := http.NewRequest(parts[0], s.variables["WEST"]+parts[1], strings.NewReader(parts[2]))
	check(s.t, err)
	r.Header.Set("Authorization", "Bearer "+s.variables["ADMIN"])
	r.Header.Set("Content-Type", "application/json")
	response, err := s.client().Do(r)
	check(s.t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	check(s.t, err)
	if parts[1] == "/metrics" {
		body = metricValues.ReplaceAll(body, nil)
	}
	facts := []string{fmt.Sprint("status ", response.StatusCode), "type " + response.Header.Get("Content-Type")}
	response.Header.Del("Content-Length") // a body that grows loses it
	for name := range response.Header {
		facts = append(facts, "header "+name)
	}
	s.record(line, string(body), "", facts...)
}
