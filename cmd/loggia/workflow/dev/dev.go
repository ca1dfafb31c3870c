// Package dev runs a cluster of several regions in one process, on loopback.
package dev

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/internal/atomicfile"
	"loggia/internal/backoff"
	"loggia/internal/clierr"
	"loggia/internal/hostfs"
	"loggia/internal/outgoing"
	"loggia/node"
	"loggia/node/config"
)

// Options describe a development cluster.
type Options struct {
	Regions  string // a number, or names separated by commas
	Zones    int
	Premium  bool
	Data     string // empty for a temporary directory
	Port     int    // first port; 0 picks free ports
	Version  string // of the binary
	Log      io.Writer
	LogLevel string

	GCPeriod, GCGrace             time.Duration
	ScrubPeriod, ScrubInterval    time.Duration
	ImportOrigins, ImportNetworks []string
	Accounts                      []string // storage accounts, as NAME=URL
	ImportProxy                   string   // a URL or NoProxy; empty for the environment's

	importNoProxy []string
}

// Cluster says how to reach a running development cluster.
type Cluster struct {
	Regions []string
	URLs    []string // one for each region
	CAFile  string
	Token   string
	Owner   v1.Bootstrap // empty if a user created the first owner
}

// Client returns a client of the first region with the operator's token.
func (c Cluster) Client() (*client.Client, error) {
	return client.New(client.Options{Addresses: c.URLs[:1], Token: c.Token, CACert: c.CAFile})
}

// regionNames reads a number of regions or their names.
func regionNames(s string) ([]string, error) {
	n, err := strconv.Atoi(s)
	if err != nil {
		return strings.Split(s, ","), nil
	}
	if n < 1 || n > 9 {
		return nil, clierr.Usagef("--regions: %d: must be 1 to 9", n)
	}
	var out []string
	for i := range n {
		out = append(out, "region"+strconv.Itoa(i+1))
	}
	return out, nil
}

// Run starts a cluster, calls onReady when all regions serve, and stops the cluster when ctx ends or a node fails.
func Run(ctx context.Context, o Options, onReady func(Cluster) error) (err error) {
	names, err := regionNames(o.Regions)
	if err != nil {
		return err
	}
	if err := (outgoing.Policy{Allow: o.ImportOrigins, Networks: o.ImportNetworks}).Validate(); err != nil {
		return clierr.Usagef("--imports-allow, --imports-networks: %w", err)
	}
	if _, err := parseAccounts(o.Accounts); err != nil {
		return err
	}
	if o.ImportProxy, o.importNoProxy, err = importProxy(o); err != nil {
		return err
	}
	if o.Zones < 1 || o.Zones > 3 {
		return clierr.Usagef("--zones %d: must be 1 to 3", o.Zones)
	}

	if o.Data == "" {
		if o.Data, err = os.MkdirTemp("", "loggia-dev-"); err != nil {
			return fmt.Errorf("%w, or give --data", hostfs.TempDirError(err))
		}
		defer func() { err = errors.Join(err, os.RemoveAll(o.Data)) }()
	}
	if o.Data, err = filepath.Abs(o.Data); err != nil {
		return err
	}
	debug.SetMemoryLimit(int64(config.Defaults().Memory.Limit) * int64(len(names)))

	var nodes []*node.Node
	defer func() {
		// Stop the nodes in reverse order, because the first is usually the leader.
		for i := len(nodes) - 1; i >= 0; i-- {
			err = errors.Join(err, nodes[i].Stop())
		}
	}()

	fatal := make(chan error, len(names))
	var token string
	var running atomic.Bool
	for i, name := range names {
		n, err := startNode(ctx, o, i, name, nodes, token, &running)
		if err != nil {
			return err
		}
		nodes = append(nodes, n)
		go func() { // never stopped: the first fatal error ends the process
			fatal <- fmt.Errorf("region %s: %w", name, <-n.Fatal())
		}()
		if i == 0 {
			if token, err = firstToken(ctx, n); err != nil {
				return err
			}
		}
	}

	for i, n := range nodes {
		bounded, cancel := context.WithTimeout(ctx, time.Minute)
		err := WaitReady(bounded, n)
		cancel()
		if err != nil {
			return fmt.Errorf("region %s is not ready: %w", names[i], err)
		}
	}

	owner, err := ensureOwner(ctx, o.Data, nodes[0], token)
	if err != nil {
		return err
	}
	cluster := Cluster{Regions: names, CAFile: nodes[0].Dir().CAFile(), Token: token, Owner: owner}
	for _, n := range nodes {
		cluster.URLs = append(cluster.URLs, "https://"+n.Addr())
	}

	running.Store(true)
	defer running.Store(false)
	if err := onReady(cluster); err != nil {
		return err
	}
	select {
	case <-ctx.Done():
		return nil
	case err := <-fatal:
		return err
	}
}

// startNode starts the node of one region. With --port 0, it retries with a new gossip port if another process has
// taken the port since it was picked.
func startNode(ctx context.Context, o Options, i int, name string, nodes []*node.Node,
	token string, running *atomic.Bool) (*node.Node, error) {
	for retries := 3; ; retries-- {
		conf, err := nodeConfig(ctx, o, i, name, nodes, token)
		if err != nil {
			return nil, err
		}
		var level slog.Level
		if err := level.UnmarshalText([]byte(conf.Log.Level)); err != nil {
			return nil, err
		}
		log := slog.New(logFilter{Handler: slog.NewTextHandler(o.Log, &slog.HandlerOptions{Level: level}), running: running})
		n, err := node.Start(ctx, conf, o.Version, log)
		if err == nil {
			return n, nil
		}
		// If the API port is taken too, another loggia dev may be using this directory.
		if o.Port != 0 || retries == 0 || probePort(conf.Gossip.Listen) == nil || probePort(conf.Listen) != nil {
			return nil, fmt.Errorf("region %s: %w", name, err)
		}
		if err := os.Remove(filepath.Join(o.Data, name, "gossip")); err != nil {
			return nil, err
		}
	}
}

// nodeConfig is the configuration of one region.
func nodeConfig(ctx context.Context, o Options, i int, name string, nodes []*node.Node, token string) (config.Options, error) {
	dir := filepath.Join(o.Data, name)
	listen, err := savedAddress(dir, "address", o.Port, 2*i)
	if err != nil {
		return config.Options{}, err
	}
	gossip, err := savedAddress(dir, "gossip", o.Port, 2*i+1)
	if err != nil {
		return config.Options{}, err
	}

	flags := map[string]string{"data": filepath.Join(dir, "node"), "region": name, "listen": listen, "gossip-listen": gossip,
		"rtt": "10ms", "store-path": filepath.Join(dir, "store"), "log-level": o.LogLevel,
		"collection-period": o.GCPeriod.String(), "collection-grace": o.GCGrace.String(),
		"checks-period": o.ScrubPeriod.String(), "checks-quick": o.ScrubInterval.String()}
	if i == 0 {
		flags["bootstrap"] = "true"
	} else if _, err := os.Stat(filepath.Join(dir, "node", "node.json")); err != nil {
		join, err := joinToken(ctx, nodes[0], token, name)
		if err != nil {
			return config.Options{}, err
		}
		flags["join"], flags["token"] = nodes[0].Addr(), join
	}

	conf, err := config.Load("", func(string) (string, bool) { return "", false }, flags)
	if err != nil {
		return conf, clierr.Usagef("%w", err)
	}

	conf.Encryption.AllowKeyInDataDirectory()
	conf.Imports.Allow = o.ImportOrigins
	conf.Imports.Networks = o.ImportNetworks
	conf.Imports.Proxy = o.ImportProxy
	conf.Imports.NoProxy = o.importNoProxy
	if conf.Imports.Accounts, err = parseAccounts(o.Accounts); err != nil {
		return conf, err
	}
	conf.Stores, err = regionStores(o, conf.Stores[0])
	return conf, err
}

// savedAddress returns a loopback address that stays the same for a data directory.
func savedAddress(dir, what string, base, offset int) (string, error) {
	file := filepath.Join(dir, what)
	if b, err := os.ReadFile(file); err == nil {
		return strings.TrimSpace(string(b)), nil
	}
	addr := fmt.Sprintf("127.0.0.1:%d", base+offset)
	if base == 0 {
		var err error
		if addr, err = freeAddress(offset % 2); err != nil {
			return "", err
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	return addr, atomicfile.Write(file, []byte(addr+"\n"), 0o600)
}

// firstToken waits until the cluster is bootstrapped and returns its operator token.
func firstToken(ctx context.Context, n *node.Node) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		b, err := os.ReadFile(n.Dir().TokenFile())
		if err == nil {
			return strings.TrimSpace(string(b)), nil
		}
		if err := pause(ctx); err != nil {
			return "", fmt.Errorf("cluster bootstrap failed: %w", errors.Join(n.Ready(), err))
		}
	}
}

// joinToken requests a join token from the first node.
func joinToken(ctx context.Context, first *node.Node, token, region string) (string, error) {
	cl, err := client.New(client.Options{Addresses: []string{"https://" + first.Addr()}, Token: token, CACert: first.Dir().CAFile()})
	if err != nil {
		return "", err
	}
	defer cl.Close()
	for {
		t, err := cl.JoinToken(ctx, v1.JoinTokenRequest{Region: region, Seat: "voter", TTL: "1h"})
		if err == nil {
			return t.Token, nil
		}
		if e := pause(ctx); e != nil {
			return "", err
		}
	}
}

func pause(ctx context.Context) error { return backoff.Sleep(ctx, 50*time.Millisecond) }

// WaitReady waits until a node is ready to serve requests.
func WaitReady(ctx context.Context, n *node.Node) error {
	for {
		err := n.Ready()
		if err == nil {
			return nil
		}
		if e := pause(ctx); e != nil {
			return errors.Join(err, e)
		}
	}
}

// logFilter hides Raft's warnings while loggia dev starts or stops. Nodes start and stop one at a time, so elections
// and failed requests are expected then.
type logFilter struct {
	slog.Handler
	running *atomic.Bool
	raft    bool
}

// Enabled drops Raft's warnings while the cluster starts or stops, unless the log level is info or debug.
func (f logFilter) Enabled(ctx context.Context, level slog.Level) bool {
	if f.raft && level == slog.LevelWarn && !f.running.Load() && !f.Handler.Enabled(ctx, slog.LevelInfo) {
		return false
	}
	return f.Handler.Enabled(ctx, level)
}

func (f logFilter) WithAttrs(attrs []slog.Attr) slog.Handler {
	f.raft = f.raft || slices.ContainsFunc(attrs, slog.String("component", "raft").Equal)
	f.Handler = f.Handler.WithAttrs(attrs)
	return f
}

// loggia dev picks a port some time before it binds it. These ports are below the usual ephemeral range,
// so that no outgoing connection takes one in between.
const firstPort, endPort = 20000, 32768

// freeAddress picks a free loopback port that is even (parity 0) or odd (1), which keeps a node's two ports apart.
func freeAddress(parity int) (address string, err error) {
	for range 100 {
		address = fmt.Sprintf("127.0.0.1:%d", firstPort+2*rand.IntN((endPort-firstPort)/2)+parity)
		if err = probePort(address); err == nil {
			return address, nil
		}
	}
	return "", fmt.Errorf("--port 0: found no free port: %w", err)
}

// probePort fails unless the address is free for both TCP and UDP, as gossip requires.
func probePort(address string) error {
	tcp, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	defer tcp.Close()
	udp, err := net.ListenPacket("udp", address)
	if err != nil {
		return err
	}
	return udp.Close()
}
