package root

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/interrupt"
	"loggia/cmd/loggia/workflow/dev"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/testing/harness/scale"
)

// notWalked matches the commands that the walk must not run: those that call no node, servers, and those that need
// another service or change this machine.
var notWalked = regexp.MustCompile(`^(help|man|completion|context|logout|config|init|server|dev|nbd|migrate|boot-test|` +
	`rescue (list|pull)|bundle (show|extract)|app (install|remove|run|status|update)|operator (restore|recover|issue-token|verify-backup))`)

// ownExamples replace the examples that would fail before their first request.
var ownExamples = map[string][]string{
	"agent": {"agent --config host.yaml --once"},
	"agent join": {"agent join --config ../joined.yaml --token-file token --name h " + // it keeps its request there to repeat it
		"--follow prod/debian/stable --driver directory --set path=images"},
	"rescue import": {"rescue import --store ../store prod"},
	"bundle import": {"bundle import debian.bundle site/debian/1.0.0"},
	"login":         {"login --client-id ci --federated-token-file job.jwt"},
	"publish":       {"publish new.raw prod/debian/2.0.0"},
	"upload":        {"upload new.raw --name debian-base"},
	"verify":        {"verify old.raw prod/debian/1.0.0", "scrub --region west"},
}

// hangLimit is virtual time. A publish gives up after 10 minutes.
const hangLimit = 30 * time.Minute

// TestEveryCommandOnABadNetwork walks the command tree, so that it covers every new command. It runs each one's examples
// through a relay that fails from the first request on, then from the second, and so on.
func TestEveryCommandOnABadNetwork(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // each run builds a command tree
	w := newWalk(t)
	for _, cmd := range visibleCommands(New("dev", io.Discard, io.Discard))[1:] {
		path := input.SubcommandPath(cmd)
		if notWalked.MatchString(path) {
			continue
		}
		t.Run(path, func(t *testing.T) {
			walked, last := 0, errors.New("it has no example")
			for _, args := range examplesOf(cmd) {
				if walked == scale.Of(1, math.MaxInt) && ownExamples[path] == nil {
					break
				}
				w.reset(t)
				undisturbed := w.run(t, args, htmlPage, math.MaxInt)
				if undisturbed.blockedChange && readOnly.MatchString(path) {
					t.Errorf("loggia %s writes, so it must not be in readOnly", args)
				}
				if last = undisturbed.err; undisturbed.requests > 0 {
					walked++
					w.disturb(t, args, undisturbed.requests)
				}
			}
			if walked == 0 && !cmd.HasSubCommands() {
				t.Errorf("no example calls a node (%v); add one to ownExamples, or the command to notWalked", last)
			}
		})
	}
}

var (
	exampleLine = regexp.MustCompile(`(?m)^ *loggia ((?:"[^"]*"|'[^']*'|[^|&#<>;\n])*)`)
	exampleWord = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|\$\([^)]*\)|\S)+`)
	exampleHost = regexp.MustCompile(`https://[\w.]*example\.org`)
	exampleIDs  = strings.NewReplacer(`"`, "", "'", "", "golden", "prod",
		"$VERSION_ID", "/CommunityGalleries/g/Images/i/Versions/1.0.0",
		"$ASSIGNMENT_ID", "00000000-0000-4000-8000-000000000001",
		"$SUBSCRIPTION_ID", "00000000-0000-4000-8000-000000000001",
		"$URL", "00000000-0000-4000-8000-000000000001",
		"$", "")
)

// examplesOf returns the arguments of a command's own examples, except those that are meant to run for ever. They name
// only loopback and the working directory.
func examplesOf(cmd *cobra.Command) (all [][]string) {
	for _, line := range ownExamples[input.SubcommandPath(cmd)] {
		all = append(all, strings.Fields(line))
	}
	if len(all) > 0 {
		return all
	}
	for _, match := range exampleLine.FindAllStringSubmatch(strings.ReplaceAll(cmd.Example, "\\\n", ""), -1) {
		args := exampleWord.FindAllString(match[1], -1)
		for i, arg := range args {
			args[i] = exampleHost.ReplaceAllString(exampleIDs.Replace(arg), os.Getenv("LOGGIA_ADDRESS"))
			if strings.HasPrefix(arg, "/") {
				args[i] = filepath.Base(arg)
			}
		}
		endless := slices.Contains(args, "--follow") || slices.Contains(args, "--watch")
		if found, _, _ := cmd.Root().Find(args); found == cmd && !endless {
			all = append(all, args)
		}
	}
	return all
}

// walk is a real cluster, and a working directory with the files that the examples read.
type walk struct {
	node        upstream
	certificate tls.Certificate
	files       map[string][]byte
}

func newWalk(t *testing.T) *walk {
	isolateUser(t)
	interrupt.SurviveBrokenPipes() // its goroutine must not start in a bubble
	data := t.TempDir()
	cluster := startCluster(t, data, dev.Options{Regions: "west"})
	work := filepath.Join(data, "west", "work") // next to the store
	if err := os.Mkdir(work, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Chdir(work)
	for name, value := range map[string]string{
		"LOGGIA_ADDRESS":       cluster.URLs[0],
		"LOGGIA_TOKEN":         cluster.Token,
		"LOGGIA_CACERT":        cluster.CAFile,
		"LOGGIA_NO_PROMPT":     "1",
		"LOGGIA_RETRY_TIMEOUT": "1s",
		"XDG_CACHE_HOME":       t.TempDir(),
		"XDG_STATE_HOME":       t.TempDir(),
	} {
		t.Setenv(name, value)
	}
	w := &walk{node: startUpstream(t, strings.TrimPrefix(cluster.URLs[0], "https://")), files: exampleFiles()}
	w.certificate, w.files["bundle.crt"] = relayCertificate(t)
	w.reset(t)
	for _, line := range []string{
		"publish old.raw prod/debian/1.0.0",
		"publish old.raw prod/debian/1.1.0",
		"app publish agent.deb prod/agent/1.0.0 --install true --remove true",
		"channel set prod/debian/stable 1.0.0",
		"acl principal create ci",
		"bundle create prod/debian/1.0.0 -o debian.bundle",
	} {
		expectRun(t, line, exit.OK, "")
	}
	w.files["debian.bundle"], _ = os.ReadFile("debian.bundle")
	w.files["token"] = []byte(expectRun(t, "host join-token --scope prod --agent-ca bundle.crt", exit.OK, ""))
	credential := regexp.MustCompile(`(?m)^token: .*`).FindString(expectRun(t, "host add berlin-1 --scope prod", exit.OK, ""))
	w.files["host.yaml"] = fmt.Appendf(nil, "addresses: [%s]\n%s\nca: %q\nstate: %s\n"+
		"images: [{follow: prod/debian/stable, directory: {path: images}}]\n", cluster.URLs[0], credential, w.files["bundle.crt"], t.TempDir())
	w.reset(t)
	t.Setenv("LOGGIA_CACERT", "bundle.crt")
	t.Setenv("TMPDIR", work)
	return w
}

func startCluster(t *testing.T, data string, options dev.Options) dev.Cluster {
	memoryLimit := debug.SetMemoryLimit(-1)
	ctx, stop := context.WithCancel(context.Background())
	options.Zones, options.Data = 1, data
	options.Log, options.LogLevel = io.Discard, "error"
	options.GCPeriod, options.GCGrace = time.Hour, time.Hour
	options.ScrubPeriod, options.ScrubInterval = time.Hour, time.Hour
	ready, ended := make(chan dev.Cluster), make(chan error, 1)
	go func() {
		ended <- dev.Run(ctx, options, func(c dev.Cluster) error {
			ready <- c
			return nil
		})
		close(ready)
	}()
	t.Cleanup(func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		debug.SetMemoryLimit(memoryLimit)
	})
	cluster, ok := <-ready
	if !ok {
		t.FailNow()
	}
	return cluster
}

func exampleFiles() map[string][]byte {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	public, _ := x509.MarshalPKIXPublicKey(key.Public())
	template := []byte(`{"$schema": "https://schema.management.azure.com/schemas/2019-04-01/deploymentTemplate.json#",
		"contentVersion": "1.0.0.0", "resources": []}`)
	point, _ := key.PublicKey.Bytes()
	encode := base64.RawURLEncoding.EncodeToString
	return map[string][]byte{
		"public.jwk":              fmt.Appendf(nil, `{"kty": "EC", "crv": "P-256", "x": %q, "y": %q}`, encode(point[1:33]), encode(point[33:])),
		"old.raw":                 []byte(strings.Repeat("old\x00", 1024)),
		"new.raw":                 []byte(strings.Repeat("new\x00", 1024)),
		"agent.deb":               []byte("package"),
		"job.jwt":                 []byte("a.b.c"),
		"key.pem":                 pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
		"pub.pem":                 pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}),
		"gallery.yaml":            []byte("galleries: {new: {}}"),
		"prices.yaml":             []byte("currency: EUR"),
		"gallery.json":            template,
		"gallery.parameters.json": []byte(`{"parameters": {}}`),
	}
}

// reset leaves only the examples' files in the working directory.
func (w *walk) reset(t *testing.T) {
	entries, err := os.ReadDir(".")
	for _, entry := range entries {
		if w.files[entry.Name()] == nil {
			err = errors.Join(err, os.RemoveAll(entry.Name()))
		}
	}
	for name, content := range w.files {
		if old, _ := os.ReadFile(name); !slices.Equal(old, content) {
			err = errors.Join(err, os.WriteFile(name, content, 0o600))
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

// outcome is the result of one run.
type outcome struct {
	*relay
	err  error
	hung bool
}

// run runs a command in virtual time.
func (w *walk) run(t *testing.T, args []string, f fault, pass int) (o outcome) {
	synctest.Test(t, func(t *testing.T) {
		o.relay = &relay{node: w.node, fault: f, pass: pass}
		ctx, server := o.start(t, w.certificate)
		ctx, cancel := context.WithCancel(ctx)
		o.interrupt = cancel
		limit := time.AfterFunc(hangLimit, cancel)

		root := New("dev", io.Discard, io.Discard)
		root.SetArgs(args)
		root.SetIn(strings.NewReader(""))
		o.err = root.ExecuteContext(ctx)
		o.err = exit.AfterSignal(ctx, o.err)
		o.hung = !limit.Stop()
		cancel()
		server.Close()
		time.Sleep(hangLimit) // lets the connections end
	})
	return o
}

// disturb applies each fault at each of a command's requests, and then repeats the command without a fault.
func (w *walk) disturb(t *testing.T, args []string, requests int) {
	w.reset(t)
	faults := []fault{htmlPage, silence, cutResponse, interrupted, jsonPage, emptyPage}
	for pass := range min(requests, 12) {
		for i, f := range faults[:scale.Of(4, len(faults))] {
			if pass < requests-1 && scale.Of(i != pass%4, false) {
				continue // the quick run gives each request before the last only one fault
			}
			o := w.run(t, args, f, pass)
			problem := ""
			switch code := exit.Code(o.err); {
			case o.hung:
				problem = "it hangs"
			case !o.faulted:
			case code == exit.OK && (pass == 0 || o.blockedChange): // a later read may be optional
				problem = "it reports success"
			case f == interrupted && code != exit.OK && code != exit.Interrupted:
				problem = "the exit code is not 130"
			}
			if problem != "" {
				t.Errorf("loggia %s, with %s after %d requests: %s (%v)", args, f, pass, problem, cmp.Or(o.err, errors.New("no error")))
			}
		}
	}

	w.run(t, args, htmlPage, math.MaxInt)
	entries, _ := os.ReadDir(".")
	for _, entry := range entries {
		if w.files[entry.Name()] == nil && entry.Name() != "images" && !slices.Contains(args, entry.Name()) {
			t.Errorf("loggia %s: a repeat leaves %s behind", args, entry.Name())
		}
	}
}
