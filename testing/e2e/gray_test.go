//go:build full && gray

package e2e

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"golang.org/x/sys/unix"

	"loggia/cmd/loggia/workflow/doctor"
	"loggia/internal/backoff"
	"loggia/testing/harness/s3servers"
)

// grayLab is three voters behind gates, and Prometheus with the shipped rules. Region a leads, and reaches its bucket
// through a relay. g/i/1.0.0 is in the regions a and b, and g/single/1.0.0 only in a.
type grayLab struct {
	*servers
	gates        map[string]*gate
	s3           *minio.Client
	bucket       string
	storeFault   atomic.Value // string
	prometheus   string
	disk, single string
}

func startGrayLab(t *testing.T, srv s3servers.Server) *grayLab {
	l := &grayLab{gates: map[string]*gate{}, bucket: srv.NewBucket(t)}
	store := fmt.Sprintf("- {name: main, kind: s3, links: none, s3: {endpoint: '%s', insecure: true, bucket: %s, region: %s, "+
		"style: path, access_key: %s, secret_key: %s}}", l.startRelay(t, srv), l.bucket, srv.Region, srv.AccessKey, srv.SecretKey)
	l.servers = startPreparedServers(t, []string{"a", "b", "c"}, map[string]string{"a": store}, quickGC, func(s *servers, region string) {
		l.gates[region], _ = startGate(t, s.address(region), -1, -1)
		saveText(t, s.conf[region], loadText(t, s.conf[region])+"advertise: "+l.node(region)+"\n")
	})
	var err error
	l.s3, err = srv.S3()
	l.must(err)
	l.prometheus = startPrometheus(t, &l.cluster)
	l.disk, l.single = image(t, filepath.Join(l.dir, "disk"), 8, 1), image(t, filepath.Join(l.dir, "single"), 8, 2)
	l.ok(t, "publish", l.disk, "g/i/1.0.0", "--regions", "a,b", "--wait", "all")
	l.ok(t, "publish", l.single, "g/single/1.0.0")
	eventually(t, "a scrape of all nodes", func() error { return hasSamples(l.prometheus, "count(loggia_state_age_seconds < 20) == 3") })
	return l
}

func (l *grayLab) must(err error) {
	if l.t.Helper(); err != nil {
		l.t.Fatal(err)
	}
}

func (l *grayLab) node(region string) string { return l.gates[region].listener.Addr().String() }

// startRelay returns the URL of a relay to the S3 server that applies storeFault.
func (l *grayLab) startRelay(t *testing.T, srv s3servers.Server) string {
	target, _ := url.Parse(srv.Endpoint)
	proxy, roots := httputil.NewSingleHostReverseProxy(target), x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(loadText(t, srv.CAFile)))
	proxy.Transport, proxy.ErrorLog = &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}, log.New(io.Discard, "", 0)
	relay := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for l.storeFault.Load() == "hang" && backoff.Sleep(t.Context(), time.Second) == nil {
		}
		switch fault, pack := l.storeFault.Load(), strings.Contains(r.URL.Path, "/p/"); {
		case fault == "errors" && pack && r.Method == http.MethodGet:
			http.Error(w, "<Error><Code>InternalError</Code></Error>", http.StatusInternalServerError)
		case fault == "denied":
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
		case fault == "no deletes" && pack && r.Method == http.MethodDelete:
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
		default:
			proxy.ServeHTTP(trickle{w, l}, r)
		}
	}))
	t.Cleanup(relay.Close)
	return relay.URL
}

// trickle writes 10 KB/s while the store's fault is "slow".
type trickle struct {
	http.ResponseWriter
	l *grayLab
}

func (w trickle) Write(p []byte) (int, error) {
	for piece := range slices.Chunk(p, 5000) {
		if w.l.storeFault.Load() == "slow" {
			time.Sleep(time.Duration(len(piece)) * time.Second / 10_000)
		}
		if _, err := w.ResponseWriter.Write(piece); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

// grayProblem is what a fault must cause.
type grayProblem struct{ kind, subject, alert string }

// await gives the doctor, an alert and a node's log 2 minutes from a time to show a problem, or to show that it is over.
func (l *grayLab) await(from time.Time, p grayProblem, present bool) (found doctor.Finding) {
	l.t.Helper()
	query, line := fmt.Sprintf(`ALERTS{alertname=%q, kind=~"%s|", subject=~"%s|"}`, p.alert, p.kind, p.subject), "problem began"
	if !present {
		query, line = "absent("+query+")", "problem ended"
	}
	within(l.t, time.Until(from.Add(2*time.Minute)), fmt.Sprint(line, p), func() error {
		time.Sleep(2 * time.Second)
		var findings []doctor.Finding
		err := json.Unmarshal([]byte(l.at("c").run(l.t, "doctor", "-o", "json").out), &findings)
		i := slices.IndexFunc(findings, func(f doctor.Finding) bool {
			return f.Check == p.kind && f.Subject == p.subject && f.Status != doctor.OK
		})
		if err != nil || i >= 0 != present {
			return fmt.Errorf("doctor: %+v, %v", findings, err)
		} else if present {
			found = findings[i]
		}
		for _, d := range l.daemons {
			for text := range strings.Lines(loadText(l.t, d.log)) {
				if strings.Contains(text, line) && strings.Contains(text, "kind="+p.kind+" subject="+p.subject) {
					return hasSamples(l.prometheus, query)
				}
			}
		}
		return errors.New("no node has logged it")
	})
	l.t.Logf("%s after %v: %s %s %s", line, time.Since(from).Round(time.Second), p.kind, p.subject, found.Detail)
	return found
}

// largeWrite returns the arguments of a command that writes 12 kB to the Raft log.
func largeWrite() []string {
	args := []string{"gallery", "create", "large"}
	for i := range 48 {
		args = append(args, "--tag", fmt.Sprintf("k%d=%s", i, strings.Repeat(rand.Text(), 9)))
	}
	return args
}

func (l *grayLab) startPull(version string) *daemon {
	return l.startClient(l.t, "pull", version, "-o", filepath.Join(l.dir, "pulled"))
}

func (l *grayLab) awaitPull(pull *daemon, want string) {
	if code, output := pull.ended(l.t); code != 0 {
		l.t.Fatalf("the pull exited with %d: %s", code, output)
	}
	same(l.t, filepath.Join(l.dir, "pulled"), want)
}

// storeOutage checks that one pull falls back, and that another names the store and waits for it.
func storeOutage(fault string, p grayProblem) func(*testing.T, *grayLab) {
	return func(t *testing.T, l *grayLab) {
		began := time.Now()
		l.storeFault.Store(fault)
		l.pullsAs(t, "g/i/1.0.0", l.disk)
		l.await(began, p, true)
		pull := l.startPull("g/single/1.0.0")
		within(t, 30*time.Second, "the pull to name the store", func() error {
			if output := loadText(t, pull.log); !strings.Contains(output, "store a/main") {
				return errors.New(output)
			}
			return nil
		})
		t.Log(loadText(t, pull.log))
		l.storeFault.Store("")
		l.await(time.Now(), p, false)
		l.awaitPull(pull, l.single)
	}
}

// grayFailures stage a fault each, and repair it as docs/operations/monitoring.md says.
var grayFailures = map[string]func(*testing.T, *grayLab){
	"stalled follower": func(t *testing.T, l *grayLab) {
		dir, p := t.TempDir(), grayProblem{"follower", l.node("b"), "LoggiaFailure"}
		config := l.at("b").ok(t, "host", "add", "shop", "--scope", "g") + "\nstate: state\nimages: [{follow: g/i/latest, directory: {path: images}}]\n"
		start(t, filepath.Join(dir, "log"), "agent", "--config", writeIn(t, dir, "host.yaml", config))
		awaitFiles(t, filepath.Join(dir, "images"), "i-1.0.0.raw i-latest.raw>i-1.0.0.raw")
		began := time.Now()
		l.gates["b"].burst.Store(8000)
		l.ok(t, largeWrite()...)
		l.run(t, "version", "revoke", "g/i/1.0.0", "--reason", "bad") // region b cannot confirm it
		if held, _ := filepath.Glob(filepath.Join(dir, "images", "i-*")); len(held) == 0 {
			t.Fatal("the agent does not use the stalled node")
		}
		l.await(began, p, true)
		if a := l.sendRequest(t, "GET", l.address("b")+"/readyz", "", nil); a.status != http.StatusServiceUnavailable {
			t.Errorf("/readyz: %+v", a)
		}
		l.must(hasSamples(l.prometheus, "loggia_state_age_seconds > 55"))
		time.Sleep(20 * time.Second) // the agent may just have begun a poll of 45 s, and has two addresses of the node
		awaitFiles(t, filepath.Join(dir, "images"), "")
		t.Log("the agent withdrew the version after", time.Since(began).Round(time.Second))
		l.gates["b"].burst.Store(0)
		l.await(time.Now(), p, false)
		l.ready(t, "b")
	},
	"stalled leader": func(t *testing.T, l *grayLab) {
		leader, began := l.leader(t, "a"), time.Now()
		p := grayProblem{"link", l.node(leader), "LoggiaProblem"}
		for region, g := range l.gates {
			if region != leader {
				g.burst.Store(8000)
			}
		}
		if r := l.at(leader).run(t, largeWrite()...); r.code == 0 {
			t.Fatal("the write passed the stalled links")
		}
		l.await(began, p, true)
		l.ok(t, "gallery", "create", "small")
		l.must(hasSamples(l.prometheus, `max_over_time(ALERTS{alertname="LoggiaFailure", kind="leader"}[3m])`))
		for _, g := range l.gates {
			g.burst.Store(0)
		}
		l.await(time.Now(), p, false)
	},
	"two of three regions stop": func(t *testing.T, l *grayLab) {
		l.at("b").ok(t, "publish", image(t, filepath.Join(l.dir, "far"), 1, 3), "g/far/1.0.0", "--regions", "b,c", "--wait", "all")
		w := newWitness(t, l.servers, "i", "single")
		l.daemons["b"].kill(t)
		l.daemons["c"].kill(t)
		w.awaitAgreement(t, "i", map[string]bool{"a": true, "b": false})
		w.awaitAgreement(t, "far", map[string]bool{"b": false, "c": false})
		l.pullsAs(t, "g/i/1.0.0", l.disk)
		if r := l.says(t, "version list g/far", 0); !strings.Contains(r.err, "may be out of date") {
			t.Errorf("a list gives no warning: %q", r.err)
		}

		// The last store fails and returns too, while nobody can record that.
		l.storeFault.Store("denied")
		w.awaitAgreement(t, "single", map[string]bool{"a": false})
		l.storeFault.Store("")
		w.awaitAgreement(t, "single", map[string]bool{"a": true})

		l.begin("b")
		l.begin("c")
		w.awaitAgreement(t, "far", map[string]bool{"b": true, "c": true})
	},
	"only store of a version": func(t *testing.T, l *grayLab) {
		w := newWitness(t, l.servers, "single")
		l.storeFault.Store("denied")
		w.awaitAgreement(t, "single", map[string]bool{"a": false})
		l.await(time.Now(), grayProblem{"data", "g/single/1.0.0", "LoggiaVersionUnreadable"}, true)

		// A node that starts during the outage has no open store to ask.
		l.daemons["a"].stop(t)
		l.begin("a")
		l.at("b").awaitText(t, "no node serves it", "store", "list", "-o", "json")
		w.awaitAgreement(t, "single", map[string]bool{"a": false})

		l.storeFault.Store("")
		w.awaitAgreement(t, "single", map[string]bool{"a": true})
		l.pullsAs(t, "g/single/1.0.0", l.single)
	},
	"failing reads": storeOutage("errors", grayProblem{"store", "a/main", "LoggiaStoreDown"}),
	"hanging store": storeOutage("hang", grayProblem{"store", "a/main", "LoggiaStoreDown"}),
	"slow store": func(t *testing.T, l *grayLab) {
		l.storeFault.Store("slow")
		p, pull := grayProblem{"store-reads", "a/main", "LoggiaProblem"}, l.startPull("g/single/1.0.0")
		l.await(time.Now(), p, true)
		l.storeFault.Store("")
		l.await(time.Now(), p, false)
		l.awaitPull(pull, l.single)
	},
	"stopped GC": func(t *testing.T, l *grayLab) {
		p, began := grayProblem{"gc-stopped", "a/main", "LoggiaGarbageCollectionStopped"}, time.Now()
		l.storeFault.Store("no deletes")
		l.ok(t, "version", "delete", "g/single/1.0.0")
		l.fails(t, 1, nil, "operator", "gc", "--region", "a")
		finding := l.await(began, p, true)
		l.ok(t, "operator", "gc", "status")
		l.storeFault.Store("")
		l.follow(finding)
		l.await(time.Now(), p, false)
	},
	"stuck replication": func(t *testing.T, l *grayLab) {
		p := grayProblem{"replication", "c", "LoggiaReplicationStuck"}
		l.storeFault.Store("errors") // the manifests still arrive
		l.ok(t, "publish", image(t, filepath.Join(l.dir, "new"), 8, 3), "g/new/1.0.0", "--regions", "a,c", "--wait", "none")
		l.follow(l.await(time.Now(), p, true))
		l.storeFault.Store("")
		l.await(time.Now(), p, false)
	},
	"late versioning": func(t *testing.T, l *grayLab) {
		p := grayProblem{"store", "a/main", "LoggiaProblem"}
		l.must(l.s3.EnableVersioning(t.Context(), l.bucket))
		l.await(time.Now(), p, true)
		l.must(l.s3.SetBucketLifecycle(t.Context(), l.bucket, &lifecycle.Configuration{Rules: []lifecycle.Rule{
			{ID: "old", Status: "Enabled", NoncurrentVersionExpiration: lifecycle.NoncurrentVersionExpiration{NoncurrentDays: 1}}}}))
		l.await(time.Now(), p, false)
	},
	"late expiry rule": func(t *testing.T, l *grayLab) {
		p := grayProblem{"store", "a/main", "LoggiaProblem"}
		l.must(l.s3.SetBucketLifecycle(t.Context(), l.bucket, &lifecycle.Configuration{Rules: []lifecycle.Rule{
			{ID: "all", Status: "Enabled", Expiration: lifecycle.Expiration{Days: 30}}}}))
		l.await(time.Now(), p, true)
		l.must(l.s3.SetBucketLifecycle(t.Context(), l.bucket, lifecycle.NewConfiguration()))
		l.await(time.Now(), p, false)
	},
	"abandoned upload": func(t *testing.T, l *grayLab) {
		p := grayProblem{"upload", "b/main", "LoggiaUploadAbandoned"}
		_, before := objects(t, l.store("b"))
		g, address := startGate(t, l.address("b"), 48*mib, -1)
		publish := l.with("LOGGIA_ADDRESS="+address).startClient(t, "publish", image(t, filepath.Join(l.dir, "large"), 256, 3), "g/i/2.0.0")
		select {
		case <-g.shut:
		case <-publish.done:
			t.Fatal("the publish has ended")
		}
		publish.kill(t)
		g.cut()
		l.follow(l.await(time.Now(), p, true))
		_, held := objects(t, l.store("b"))
		l.ok(t, "operator", "gc", "--region", "b")
		if _, after := objects(t, l.store("b")); held < before+4*mib || after > before+mib {
			t.Errorf("the store had %d bytes, then %d, and now %d", before, held, after)
		}
		l.await(time.Now(), p, false)
		l.at("b").pullsAs(t, "g/i/1.0.0", l.disk)
	},
	"file descriptors": func(t *testing.T, l *grayLab) {
		p, node := grayProblem{"files", l.node("b"), "LoggiaFailure"}, l.daemons["b"]
		var limit unix.Rlimit
		l.must(unix.Prlimit(node.cmd.Process.Pid, unix.RLIMIT_NOFILE, nil, &limit))
		l.must(unix.Prlimit(node.cmd.Process.Pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 8, Max: limit.Max}, nil))
		waiting, err := net.Dial("tcp", l.node("b"))
		l.must(err)
		defer waiting.Close()
		l.await(time.Now(), p, true)
		l.must(unix.Prlimit(node.cmd.Process.Pid, unix.RLIMIT_NOFILE, &limit, nil))
		l.await(time.Now(), p, false)
		if lines := strings.Count(loadText(t, node.log), "too many open files"); lines > 40 {
			t.Errorf("the log has %d lines about it", lines)
		}
	},
}

// follow runs the command that a finding advises.
func (l *grayLab) follow(f doctor.Finding) {
	l.t.Helper()
	_, command, _ := strings.Cut(f.Advice, ": loggia ")
	l.t.Log(l.ok(l.t, strings.Fields(command)...))
}

func TestGrayFailures(t *testing.T) {
	srv := s3servers.Start(t, s3servers.MinIO)
	for name, stage := range grayFailures {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			stage(t, startGrayLab(t, srv))
		})
	}
}
