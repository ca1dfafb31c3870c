package simulation

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/blobstore/memory"
	"loggia/cluster/port"
	"loggia/internal/diskspace"
	"loggia/node"
	"loggia/node/config"
	"loggia/node/member"
	"loggia/testing/harness/faults"
	"loggia/testing/harness/simnet"
)

// cluster runs nodes as `loggia server` does, on a simulated network inside a synctest bubble.
type cluster struct {
	t       *testing.T
	net     *simnet.Network
	began   time.Time
	dir     string
	nodes   []*machine
	regions map[string]*region
	token   string
	ca      string // a copy of the CA file that outlives the nodes' directories

	addressMu sync.Mutex // guards changes of machine.ip against clients that read it
	moves     int
	lastStop  atomic.Int64 // when a node last stopped or was killed, in Unix nanoseconds
	lost      []string     // versions whose last copy was on a lost store
}

// region holds the parts of a region that outlive its nodes.
type region struct {
	store  *faults.Store
	second blobstore.Store // nil, unless its nodes are configured with a store named "second"
	person *simnet.Host    // the host of the region's clients
}

// machine runs one node.
type machine struct {
	*node.Node
	name   string
	region string
	ip     string
	conf   config.Options
	log    *os.File
	life   *faults.Store // the region's store as the running node sees it
	host   *simnet.Host
	skew   time.Duration // clock skew, applied at the next start

	indexRuns, splitCommits bool // see node.World
	indexSpace              *diskspace.Meter
}

const (
	distance = 40 * time.Millisecond // round trip
	apiPort  = "7443"
	rumours  = 7946
	vendorIP = "10.0.2.1" // the one simulated host from which nodes may import

	keyCacheTTL = 20 * time.Second
)

// found bootstraps a cluster. Each node is named by its region and a number. Those with the number 1 join as voters.
func found(t *testing.T, seed uint64, names ...string) *cluster {
	t.Helper()
	return foundWith(t, seed, func(*machine, *region) {}, names...)
}

// foundWith is found with a function that adjusts each node and its region before the node starts.
func foundWith(t *testing.T, seed uint64, adjust func(*machine, *region), names ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, net: simnet.New(seed, distance), began: time.Now(), dir: t.TempDir(), regions: map[string]*region{}}
	t.Cleanup(c.close)
	c.require(os.Mkdir(c.backups(), 0o700))
	for i, name := range names {
		m := &machine{name: name, region: name[:1], ip: fmt.Sprintf("10.0.0.%d", i+1)}
		m.host = c.net.Host(m.ip)
		seat := "standby"
		if c.regions[m.region] == nil {
			c.regions[m.region] = &region{store: faults.New(memory.New(time.Now, 1<<40)), person: c.net.Host(fmt.Sprintf("10.0.1.%d", i+1))}
		}
		if name[1:] == "1" {
			seat = "voter"
		}
		flags := map[string]string{"data": filepath.Join(c.dir, name), "region": m.region, "listen": m.ip + ":" + apiPort, "gossip-listen": fmt.Sprintf("%s:%d", m.ip, rumours),
			"rtt": distance.String(), "store-path": "/" + m.region, "collection-period": "10m", "collection-grace": "5m", "checks-quick": "20m"}
		if seed%2 == 0 { // the simulated links are too fast for the automatic choice
			flags["deltas-mode"] = "always"
		}
		if i == 0 {
			flags["bootstrap"] = "true"
		} else {
			tok, err := c.client(c.nodes[0].region).JoinToken(t.Context(), v1.JoinTokenRequest{Region: m.region, Seat: seat, TTL: "1h"})
			if err != nil {
				t.Fatal(err)
			}
			flags["join"], flags["token"] = c.nodes[0].ip+":"+apiPort, tok.Token
		}
		var err error
		if m.conf, err = config.Load("", func(string) (string, bool) { return "", false }, flags); err != nil {
			t.Fatal(err)
		}
		m.conf.Encryption = config.Encryption{KeyFile: filepath.Join(c.dir, m.region+".key"), CacheTTL: keyCacheTTL}
		m.conf.Imports.Allow, m.conf.Imports.Networks = []string{"http://" + vendorIP}, []string{vendorIP + "/32"}
		m.conf.Backups = config.Backups{Directory: c.backups(), Interval: 6 * time.Hour, Keep: 4}
		key := sha256.Sum256([]byte(m.region))
		c.require(os.WriteFile(m.conf.Encryption.KeyFile, []byte(base64.StdEncoding.EncodeToString(key[:])+"\n"), 0o600))
		adjust(m, c.regions[m.region])
		c.nodes = append(c.nodes, m)
		c.start(m)
		if i == 0 {
			c.ready(m)
			c.keys(m.Dir())
		}
	}
	for _, m := range c.nodes {
		c.ready(m)
	}
	return c
}

// backups returns the directory to which all nodes write their scheduled backups.
func (c *cluster) backups() string { return filepath.Join(c.dir, "backups") }

// keys saves the credentials that clients need.
func (c *cluster) keys(dir member.Dir) {
	c.t.Helper()
	token, err := os.ReadFile(dir.TokenFile())
	ca, e := os.ReadFile(dir.CAFile())
	c.token, c.ca = strings.TrimSpace(string(token)), filepath.Join(c.dir, "ca.crt")
	if err := errors.Join(err, e, os.WriteFile(c.ca, ca, 0o600)); err != nil {
		c.t.Fatal(err)
	}
}

// start starts a node from its data directory.
func (c *cluster) start(m *machine) {
	c.t.Helper()
	if err := c.tryStart(m); err != nil {
		c.t.Fatalf("start %s: %v", m.name, err)
	}
}

func (c *cluster) tryStart(m *machine) error {
	c.t.Helper()
	host := m.host
	gossip, err := host.Gossip(rumours)
	if err != nil {
		c.t.Fatal(err)
	}
	if m.log, err = os.OpenFile(filepath.Join(c.dir, m.name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600); err != nil {
		c.t.Fatal(err)
	}
	life := faults.New(c.regions[m.region].store)
	m.life = life
	open := func(s config.Store) (blobstore.Store, error) {
		if s.Name == "second" {
			return c.regions[m.region].second, nil
		}
		return life, nil
	}
	w := node.World{Store: open, Gossip: gossip, Count: func() time.Duration { return time.Since(c.began) }, Network: port.Network{Dial: host.Dial,
		Listen: func(_ context.Context, addr string) (net.Listener, error) {
			_, port, err := net.SplitHostPort(addr)
			if err != nil {
				return nil, err
			}
			return host.Listen(port)
		}}}
	w.IndexSpace = m.indexSpace
	w.IndexRuns = m.indexRuns
	w.SplitCommits = m.splitCommits
	skew := m.skew
	w.Now = func() time.Time { return time.Now().Add(skew) }
	if m.Node, err = node.StartIn(c.t.Context(), w, m.conf, "simulated", slog.New(slog.NewTextHandler(m.log, nil))); err != nil {
		_ = gossip.Shutdown()
		m.log.Close()
		return err
	}
	m.SetSpareMemory(64 << 20) // as the server does, so that transfers can widen their windows
	return nil
}

// stop shuts a node down gracefully.
func (c *cluster) stop(m *machine) {
	c.t.Helper()
	if err := m.Stop(); err != nil {
		c.t.Errorf("stop %s: %v", m.name, err)
	}
	m.log.Close()
	c.lastStop.Store(time.Now().UnixNano())
}

// close stops all nodes.
func (c *cluster) close() {
	c.net.HealAll()
	for _, m := range c.nodes {
		if m.Node != nil {
			c.stop(m)
		}
	}
	if c.t.Failed() {
		c.dumpLogs()
	}
	<-time.After(2 * time.Minute) // connections and probes in flight outlive their nodes
}

// dumpLogs logs the end of each node's log.
func (c *cluster) dumpLogs() {
	for _, m := range c.nodes {
		f, err := os.Open(filepath.Join(c.dir, m.name+".log"))
		if err != nil {
			continue
		}
		b, _ := io.ReadAll(f)
		f.Close()
		if keep := os.Getenv("LOGGIA_KEEP"); keep != "" {
			_ = os.WriteFile(filepath.Join(keep, m.name+".log"), b, 0o600)
		}
		c.t.Logf("log of %s:\n%s", m.name, b[max(0, len(b)-8000):])
	}
}

// client returns a client in a region that uses that region's nodes.
func (c *cluster) client(region string) *client.Client {
	return c.clientOf(region, c.nodes...)
}

// clientOf returns a client in a region that uses those of some nodes that are in the region.
func (c *cluster) clientOf(region string, nodes ...*machine) *client.Client {
	host := c.regions[region].person
	var at []string
	c.addressMu.Lock()
	defer c.addressMu.Unlock()
	for _, m := range nodes {
		if m.region == region {
			at = append(at, "https://"+m.ip+":"+apiPort)
		}
	}
	cl, err := client.New(client.Options{Addresses: at, Token: c.token, CACert: c.ca,
		Dial: func(ctx context.Context, _, addr string) (net.Conn, error) { return host.Dial(ctx, addr) }})
	if err != nil {
		panic(err) // may run outside the test's goroutine
	}
	return cl
}

// note logs an event with the elapsed time.
func (c *cluster) note(format string, args ...any) {
	c.t.Helper()
	c.t.Logf("%8s  "+format, append([]any{time.Since(c.began).Round(time.Second)}, args...)...)
}

// within polls a condition in virtual time with backoff, and returns its last error on timeout.
func (c *cluster) within(limit time.Duration, ok func() error) error {
	began := time.Now()
	for pause := 100 * time.Millisecond; ; pause = min(pause*5/4, time.Minute) {
		err := ok()
		if err == nil || time.Since(began) > limit {
			return err
		}
		<-time.After(pause)
	}
}

func (c *cluster) ready(m *machine) {
	c.t.Helper()
	if err := c.within(time.Minute, m.Ready); err != nil {
		c.t.Fatalf("%s is not ready: %v", m.name, err)
	}
}
