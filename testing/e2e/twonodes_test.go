//go:build full

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"loggia/api/v1"
	"loggia/testing/harness/s3servers"
	"loggia/testing/harness/seeded"
)

// pair is a region b of two nodes and one store, in a cluster of three regions.
type pair struct {
	*servers
	line  *gate // between the two nodes and their store
	two   *daemon
	b2    user // a client of the second node
	nodes map[string]*daemon
}

func newPair(t *testing.T) *pair {
	t.Helper()
	srv := s3servers.Start(t, s3servers.VersityGW)
	line, url := startGate(t, srv.Endpoint, unlimitedBudget, -1)
	store := fmt.Sprintf("- {name: main, kind: s3, s3: {endpoint: '%s', bucket: %s, region: %s, style: path, ca_file: %s, access_key: %s, secret_key: %s}}",
		url, srv.NewBucket(t), srv.Region, srv.CAFile, srv.AccessKey, srv.SecretKey)
	s := startServers(t, []string{"a", "b", "c"}, map[string]string{"b": store})
	nodes := map[string]*daemon{nodeID(t, s, "b"): s.daemons["b"]}
	config, address := s.second(t, "b", store)
	two := start(t, filepath.Join(s.home("b"), "log2"), "server", "--config", config)
	b2 := s.with("LOGGIA_ADDRESS=" + address)
	eventually(t, "two nodes of region b", func() error {
		r := read[v1.Region](t, s.user, "region", "show", "b")
		if r.Nodes != 2 || len(r.Stores) != 1 || r.Stores[0].State != "ok" {
			return fmt.Errorf("%+v", r)
		}
		if r := b2.run(t, "status"); r.code != 0 {
			return errors.New(r.err)
		}
		if a := s.sendRequest(t, "GET", address+"/readyz", "", nil); a.status != 200 {
			return errors.New(a.body)
		}
		return nil
	})
	nodes[read[v1.Status](t, b2, "status").Node] = two
	return &pair{servers: s, line: line, two: two, b2: b2, nodes: nodes}
}

// The test suspends the node that is receiving an upload. The other node takes over and finishes it. The first node and
// its client then resume, unaware of the takeover.
func TestUploadTakeoverFromSuspendedNode(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	dir := t.TempDir()
	file, one := image(t, filepath.Join(dir, "disk"), 64, seeded.Seed(t)), p.daemons["b"]
	publish := []string{"publish", file, "g/i/1.0.0", "--regions", "b", "--base", ""}

	p.line.slow.Store(int64(20 * time.Millisecond))
	before := p.line.left()
	first := p.at("b").command(publish...)
	var said bytes.Buffer
	first.Stdout, first.Stderr = &said, &said
	if err := first.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- first.Wait() }()
	eventually(t, "the first node to write", func() error {
		if n := before - p.line.left(); n < 8*mib {
			return fmt.Errorf("%d bytes went to the store", n)
		}
		return nil
	})
	one.signal(t, syscall.SIGSTOP)
	defer one.signal(t, syscall.SIGCONT)
	p.line.slow.Store(0)

	p.b2.ok(t, publish...)
	done := read[v1.VersionStatus](t, p.b2, "status", "g/i/1.0.0")
	select {
	case err := <-ended:
		t.Fatalf("the first client ended while its node stood still: %v\n%s", err, &said)
	default:
	}
	one.signal(t, syscall.SIGCONT)
	select {
	case err := <-ended: // it may report that the version already exists
		t.Logf("the first client: %v\n%s", err, &said)
	case <-time.After(waitTimeout):
		t.Error("the first client did not end")
		_ = first.Process.Kill()
	}

	if now := read[v1.VersionStatus](t, p.at("b"), "status", "g/i/1.0.0"); !reflect.DeepEqual(replicas(now, "b"), replicas(done, "b")) {
		t.Errorf("the copy was %+v\nand is %+v", replicas(done, "b"), replicas(now, "b"))
	}
	for name, u := range map[string]user{"one": p.at("b"), "two": p.b2} {
		out := filepath.Join(dir, name)
		u.ok(t, "pull", "g/i/1.0.0", "-o", out)
		same(t, out, file)
	}
	counts, _ := check(t, p.b2, 0, "--region", "b")
	delete(counts, "orphaned") // what the first node wrote under its expired lease is unreferenced
	if len(counts) != 0 {
		t.Errorf("a check of the region found %v", counts)
	}
}

// TestTwoNodes runs a region with two nodes and one store. One node builds each replica, and the other takes over if
// that node hangs or dies.
func TestTwoNodes(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	s, b2, two, nodes, line := p.servers, p.b2, p.two, p.nodes, p.line
	dir, n := t.TempDir(), seeded.Seed(t)

	t.Run("a replica is made once", func(t *testing.T) {
		for k := range 3 {
			file, name := image(t, filepath.Join(dir, fmt.Sprint("small", k)), 4, n+uint64(k)), fmt.Sprintf("g/small/1.0.%d", k)
			s.ok(t, "publish", file, name, "--regions", "a,b=2", "--base", "")
			st := read[v1.VersionStatus](t, b2, "status", name)
			for _, p := range replicas(st, "b") {
				if p.Attempts != 1 || p.Sent != p.Total {
					t.Errorf("%s: %d attempts, %d of %d bytes sent", name, p.Attempts, p.Sent, p.Total)
				}
			}
			out := filepath.Join(dir, "out")
			b2.ok(t, "pull", name, "-o", out)
			same(t, out, file)
		}
	})

	// The lease of a dead or suspended node stays valid for 2 minutes, because the node might only be slow.
	completes := func(t *testing.T, name string) v1.VersionStatus {
		var st v1.VersionStatus
		within(t, 4*time.Minute, "the other node to go on", func() error {
			if st = read[v1.VersionStatus](t, s.user, "status", name); st.State != "Completed" {
				return fmt.Errorf("%+v", replicas(st, "b"))
			}
			return nil
		})
		return st
	}

	t.Run("the replicating node hangs", func(t *testing.T) {
		file := image(t, filepath.Join(dir, "paused"), 40, n+8)
		worker := nodes[p.copying(t, file, "g/paused/1.0.0")]
		worker.signal(t, syscall.SIGSTOP)
		defer worker.signal(t, syscall.SIGCONT)
		line.slow.Store(0)
		done := completes(t, "g/paused/1.0.0")
		worker.signal(t, syscall.SIGCONT)
		for name, u := range map[string]user{"one": s.at("b"), "two": b2} { // the resumed node responds only after it has caught up
			out := filepath.Join(dir, name)
			u.okOnceAvailable(t, "pull", "g/paused/1.0.0", "-o", out)
			same(t, out, file)
		}
		now := replicas(read[v1.VersionStatus](t, s.user, "status", "g/paused/1.0.0"), "b")
		for i := range now {
			now[i].Reads, now[i].BytesRead = 0, 0 // the pulls above
		}
		if !reflect.DeepEqual(now, replicas(done, "b")) {
			t.Errorf("the copy was %+v\nand is %+v", replicas(done, "b"), now)
		}
		counts, _ := check(t, b2, 0, "--region", "b")
		delete(counts, "orphaned") // written under the expired lease; the other node reused most of it
		if len(counts) != 0 {
			t.Errorf("a check of the region found %v", counts)
		}
	})

	t.Run("the replicating node dies", func(t *testing.T) {
		file := image(t, filepath.Join(dir, "big"), 40, n+9)
		worker := nodes[p.copying(t, file, "g/big/1.0.0")]
		worker.kill(t)
		line.slow.Store(0)
		completes(t, "g/big/1.0.0")
		other := b2
		if worker == two {
			other = s.at("b")
		}
		out := filepath.Join(dir, "big.out")
		other.ok(t, "pull", "g/big/1.0.0", "-o", out)
		same(t, out, file)
	})
}

// okOnceAvailable is ok for a node that has just resumed. Such a node first works through the connections that arrived
// during its pause, so on a busy machine a client may time out. It also refuses downloads if it sees newer changes in its
// store while the leader's backoff delays its entries. Any other failure, such as an outdated answer, ends the test.
func (u user) okOnceAvailable(t *testing.T, args ...string) {
	t.Helper()
	const unavailable = 8
	eventually(t, "the resumed node to respond", func() error {
		r := u.run(t, args...)
		if r.code == unavailable && (strings.Contains(r.err, "TLS handshake") || strings.Contains(r.err, "once it has caught up")) {
			return errors.New(r.err)
		}
		if r.code != 0 {
			t.Fatalf("%s: exit %d\n%s%s", r.name(), r.code, r.out, r.err)
		}
		return nil
	})
}

// copying publishes a file in region a and replicates it to b over a slow link. It returns the replicating node.
func (p *pair) copying(t *testing.T, file, name string) (worker string) {
	t.Helper()
	p.ok(t, "publish", file, name, "--regions", "a", "--base", "")
	p.line.slow.Store(int64(30 * time.Millisecond))
	p.ok(t, "version", "update", name, "--regions", "a,b")
	eventually(t, "a node of b to be at work", func() error {
		for _, r := range replicas(read[v1.VersionStatus](t, p.user, "status", name), "b") {
			if r.State == "Replicating" && r.Sent > 0 && p.nodes[r.Node] != nil {
				worker = r.Node
				return nil
			}
		}
		return errors.New("none yet")
	})
	return worker
}

// replicas returns the replicas in a region.
func replicas(s v1.VersionStatus, region string) []v1.Replica {
	for _, r := range s.Regions {
		if r.Region == region {
			return r.Replicas
		}
	}
	return nil
}

func nodeID(t *testing.T, s *servers, region string) string {
	t.Helper()
	return read[v1.Status](t, s.at(region), "status").Node
}

// second configures another node of a region and returns its file and its URL.
func (s *servers) second(t *testing.T, region, store string) (config, url string) {
	t.Helper()
	token := s.ok(t, "members", "join-token", "--region", region)
	listen := port(t)
	config = filepath.Join(s.home(region), "second.yaml")
	text := fmt.Sprintf("data: %s\nregion: %s\nlisten: %s\ngossip: {listen: '%s'}\ncluster: {rtt: 10ms, join: ['%s'], token: %s}\nstores:\n%s\n",
		filepath.Join(s.home(region), "node2"), region, listen, port(t), strings.TrimPrefix(s.address("a"), "https://"), token, store)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return config, "https://" + listen
}
