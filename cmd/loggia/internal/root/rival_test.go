package root

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/workflow/dev"
	"loggia/cmd/loggia/workflow/exit"
)

// readOnly matches the commands that change nothing in the cluster. TestEveryCommandOnABadNetwork verifies that.
var readOnly = regexp.MustCompile(`(^| )(list|show|status|pull)$|^(activity|activity verify|advise|bundle create|cost|diff|` +
	`doctor|export|ls|members|usage|wait|whoami|acl role assignments|(channel|host) history|community reports|` +
	`region links|signature (export|verify)|version list-deleted|operator (backup|ca export|raft list-peers))$`)

const writesFile = "testdata/writes.txt"

// TestEveryWriteTwiceAndBesideARival runs each writing command beside a rival, and then a second time. It walks the
// command tree, so that a new command needs a case in writesFile, which explains its own format.
func TestEveryWriteTwiceAndBesideARival(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // each run builds a command tree
	cases := readWriteCases(t)
	root := New("dev", io.Discard, io.Discard)
	covered := map[string]bool{}
	for _, c := range cases {
		cmd, _, _ := root.Find(strings.Fields(c.value("run")))
		covered[input.SubcommandPath(cmd)] = true
	}
	for _, cmd := range visibleCommands(root)[1:] {
		path := input.SubcommandPath(cmd)
		onlyParent := cmd.HasSubCommands() && len(examplesOf(cmd)) == 0
		if !covered[path] && !onlyParent && !notWalked.MatchString(path) && !readOnly.MatchString(path) {
			t.Errorf("loggia %s has no case in %s; add one, or add the command to readOnly", path, writesFile)
		}
	}

	if testing.Short() { // the commands run one at a time, so the race detector gains little from the rest
		cases = cases[:len(cases)/8]
	}
	w := newWriteWalk(t)
	for _, c := range cases {
		if c.value("untested") != "" {
			continue
		}
		if err := w.try(t.Context(), c); err != nil {
			t.Errorf("loggia %s: %v", c.value("run"), err)
		}
	}
	w.checkActivity(t)
}

// writeCase holds the values of a paragraph of writesFile, by key.
type writeCase map[string][]string

func (c writeCase) value(key string) string { return strings.Join(c[key], " ") }

func readWriteCases(t *testing.T) (cases []writeCase) {
	text, err := os.ReadFile(writesFile)
	if err != nil {
		t.Fatal(err)
	}
	keys := strings.Fields("file request setup run rival before exit show want again untested")
	for paragraph := range strings.SplitSeq(string(text), "\n\n") {
		c := writeCase{}
		for line := range strings.Lines(paragraph) {
			if key, value, _ := strings.Cut(line, " "); slices.Contains(keys, key) {
				c[key] = append(c[key], strings.TrimSpace(value))
			} else if !strings.HasPrefix(key, "#") {
				t.Fatalf("%s: unknown key in %q", writesFile, line)
			}
		}
		if len(c) > 0 && (len(c["run"]) != 1 || len(c["want"])+len(c["untested"]) == 0) {
			t.Fatalf("%s: a case needs run and want:\n%s", writesFile, paragraph)
		} else if len(c) > 0 {
			cases = append(cases, c)
		}
	}
	return cases
}

// writeWalk is a cluster of two regions behind a proxy, which can hold a request back while a rival runs.
type writeWalk struct {
	proxy     http.Handler
	token     string
	variables map[string]string
	rival     atomic.Pointer[rival]
}

// rival runs once, before the first request that it selects reaches the node.
type rival struct {
	selects func(*http.Request) bool
	run     func()
}

func (w *writeWalk) ServeHTTP(out http.ResponseWriter, r *http.Request) {
	if next := w.rival.Load(); next != nil && next.selects(r) && w.rival.CompareAndSwap(next, nil) {
		next.run()
	}
	w.proxy.ServeHTTP(out, r)
}

func newWriteWalk(t *testing.T) *writeWalk {
	isolateUser(t)
	work, data := t.TempDir(), t.TempDir()
	t.Chdir(work)
	web := httptest.NewServer(http.FileServer(http.Dir(work)))
	t.Cleanup(web.Close)
	cluster := startCluster(t, data, dev.Options{
		Regions:        "west,east",
		ImportOrigins:  []string{web.URL},
		ImportNetworks: []string{"127.0.0.0/8"},
		ImportProxy:    dev.NoProxy,
	})

	west, _ := url.Parse(cluster.URLs[0])
	transport := &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	t.Cleanup(transport.CloseIdleConnections)
	w := &writeWalk{token: cluster.Token, proxy: &httputil.ReverseProxy{
		Rewrite:       func(r *httputil.ProxyRequest) { r.SetURL(west) },
		Transport:     transport,
		FlushInterval: -1,
		ErrorLog:      log.New(io.Discard, "", 0),
	}}
	certificate, pem := relayCertificate(t)
	server := httptest.NewUnstartedServer(w)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}, CurvePreferences: []tls.CurveID{tls.X25519}}
	server.StartTLS()
	t.Cleanup(server.Close)
	w.variables = map[string]string{
		"WEB": web.URL, "WEST": server.URL, "EAST": cluster.URLs[1], "CA": cluster.CAFile, "DATA": data,
	}

	files := exampleFiles()
	files["proxy.crt"] = pem
	for name, content := range files {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, value := range map[string]string{
		"LOGGIA_ADDRESS":   server.URL,
		"LOGGIA_TOKEN":     cluster.Token,
		"LOGGIA_CACERT":    filepath.Join(work, "proxy.crt"),
		"LOGGIA_NO_PROMPT": "1",
		"XDG_CACHE_HOME":   t.TempDir(),
		"XDG_STATE_HOME":   t.TempDir(),
	} {
		t.Setenv(name, value)
	}
	return w
}

var variableName = regexp.MustCompile(`\$[A-Z]+`)

func (w *writeWalk) expand(text string) string {
	return variableName.ReplaceAllStringFunc(text, func(name string) string { return w.variables[name[1:]] })
}

// run runs a command, and fails unless it exits with the given code. It returns the standard output.
func (w *writeWalk) run(ctx context.Context, line string, code int) (string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var out bytes.Buffer
	root := New("dev", &out, io.Discard)
	root.SetArgs(strings.Fields(w.expand(line)))
	root.SetIn(strings.NewReader(""))
	if err := root.ExecuteContext(ctx); exit.Code(err) != code {
		return "", fmt.Errorf("%q exits with %d instead of %d: %v", line, exit.Code(err), code, err)
	}
	return out.String(), nil
}

func (w *writeWalk) prepare(ctx context.Context, c writeCase) error {
	for _, line := range c["file"] {
		name, content, _ := strings.Cut(w.expand(line), " ")
		if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
			return err
		}
	}
	for _, line := range c["request"] {
		parts := append(strings.SplitN(w.expand(line), " ", 3), "")
		r := httptest.NewRequestWithContext(ctx, parts[0], parts[1], strings.NewReader(parts[2]))
		r.Header.Set("Authorization", "Bearer "+w.token)
		r.Header.Set("Content-Type", "application/json")
		response := httptest.NewRecorder()
		if w.proxy.ServeHTTP(response, r); response.Code >= http.StatusBadRequest {
			return fmt.Errorf("%s: %s", line, response.Body)
		}
	}
	for _, line := range c["setup"] {
		if _, err := w.run(ctx, line, exit.OK); err != nil {
			return err
		}
	}
	return nil
}

func (w *writeWalk) try(ctx context.Context, c writeCase) error {
	if err := w.prepare(ctx, c); err != nil {
		return fmt.Errorf("set-up: %w", err)
	}
	repeatCode, _ := strconv.Atoi(c.value("again"))
	code, _ := strconv.Atoi(c.value("exit"))
	if c["exit"] == nil && c["rival"] == nil {
		code = repeatCode // the rival is the first run
	}

	out, err := w.runBesideRival(ctx, c, code)
	if err != nil {
		return fmt.Errorf("beside the rival: %w", err)
	}
	first, err := w.check(ctx, c, out)
	if err != nil {
		return fmt.Errorf("beside the rival: %w", err)
	}

	if out, err = w.run(ctx, c.value("run"), repeatCode); err != nil {
		return fmt.Errorf("the second run: %w", err)
	}
	second, err := w.check(ctx, c, out)
	if err != nil {
		return fmt.Errorf("after the second run: %w", err)
	}
	if acts := c.value("again") == "acts"; slices.Equal(first, second) == acts {
		return fmt.Errorf("the first run left %q and the second %q, but again is %q", first, second, c.value("again"))
	}
	return nil
}

func (w *writeWalk) runBesideRival(ctx context.Context, c writeCase, code int) (string, error) {
	selects := isChange
	if c["before"] != nil {
		pattern := regexp.MustCompile(c.value("before"))
		selects = func(r *http.Request) bool { return pattern.MatchString(r.Method + " " + r.URL.Path) }
	}
	rivalEnded := make(chan error, 1)
	w.rival.Store(&rival{selects, func() {
		_, err := w.run(ctx, cmp.Or(c.value("rival"), c.value("run")), exit.OK)
		rivalEnded <- err
	}})
	out, err := w.run(ctx, c.value("run"), code)
	if w.rival.Swap(nil) != nil {
		return "", fmt.Errorf("it sent no request before which the rival could run (%v)", err)
	}
	if err := <-rivalEnded; err != nil {
		return "", fmt.Errorf("the rival failed: %w", err)
	}
	return out, err
}

var jsonLayout = regexp.MustCompile(`["\s]`)

// check tests a case's patterns, and returns their matches. out is the output of the case's own command.
func (w *writeWalk) check(ctx context.Context, c writeCase, out string) (matches []string, _ error) {
	if c["show"] != nil {
		out = ""
	}
	for _, line := range c["show"] {
		shown, err := w.run(ctx, line+" -o json", exit.OK)
		if err != nil {
			return nil, err
		}
		out += shown
	}
	out = jsonLayout.ReplaceAllString(out, "")
	for _, want := range strings.Fields(w.expand(c.value("want"))) {
		text, absent := strings.CutPrefix(want, "!")
		pattern := regexp.MustCompile(text)
		groups := pattern.FindStringSubmatch(out)
		if absent != (groups == nil) {
			return nil, fmt.Errorf("want %s, got %.3000s", want, out)
		}
		for i, value := range groups {
			w.variables[pattern.SubexpNames()[i]] = value
		}
		matches = append(matches, pattern.FindAllString(out, -1)...)
	}
	return matches, nil
}
