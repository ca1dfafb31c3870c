package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	"loggia/api/v1"
	"loggia/internal/atomicfile"
	"loggia/internal/outgoing"
	"loggia/node"
	"loggia/node/config"
)

// devOptions is what a development cluster is made of.
type devOptions struct {
	regions        string
	data           string
	envFile        string
	port           int
	level          string
	period         time.Duration // of collection
	grace          time.Duration
	checks         time.Duration // period
	quick          time.Duration // between checks
	importOrigins  []string
	importNetworks []string
	zones          int
	premium        bool
}

// devCommands runs a development cluster.
type devCommands struct{ *cli }

func (c devCommands) devCommand() *cobra.Command {
	o := devOptions{}
	cmd := &cobra.Command{Use: "dev", Short: "Run a local multi-region cluster for development", Args: cobra.NoArgs,
		Long: `Run several regions in one process on loopback. Each has a real node with TLS and a filesystem store.
State is kept in --data and reused on the next run. Without --data, it is deleted on exit.`}
	f := cmd.Flags()
	f.StringVar(&o.regions, "regions", "3", "number of regions, or their names: west,east")
	f.IntVar(&o.zones, "zones", 1, "zones in each region, 1 to 3, with one store each; Standard_ZRS needs 3")
	f.BoolVar(&o.premium, "premium", false, "add a premium store to each region, for Premium_LRS")
	f.StringVar(&o.data, "data", "", "data directory (default: a temporary directory)")
	f.StringVar(&o.envFile, "env-file", "", "write the client environment variables to this file when all regions are ready")
	f.IntVar(&o.port, "port", 7443, "first port; each region uses two (0: pick free ports)")
	f.StringVar(&o.level, "log-level", "warn", "log level: debug, info, warn or error")
	f.DurationVar(&o.period, "collection-period", config.Defaults().Collection.Period, "interval between garbage collection runs")
	f.DurationVar(&o.grace, "collection-grace", config.Defaults().Collection.Grace, "grace period between marking garbage and deleting it")
	f.DurationVar(&o.checks, "checks-period", config.Defaults().Checks.Period, "period in which the scrub verifies every pack (0: never)")
	f.DurationVar(&o.quick, "checks-quick", config.Defaults().Checks.Quick, "interval between scrub passes, which check that every object exists with the right size")
	f.StringSliceVar(&o.importOrigins, "imports-allow", nil, "origins that images and packages may be imported from, such as http://127.0.0.1:8000")
	f.StringSliceVar(&o.importNetworks, "imports-networks", []string{"127.0.0.0/8", "::1/128"}, "private networks that the origins of --imports-allow may be in")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return c.dev(cmd.Context(), o) }
	return cmd
}

// regionNames reads a number of regions or their names.
func regionNames(s string) ([]string, error) {
	n, err := strconv.Atoi(s)
	if err != nil {
		return strings.Split(s, ","), nil
	}
	if n < 1 || n > 9 {
		return nil, usageError{fmt.Errorf("--regions: %d: must be 1 to 9", n)}
	}
	var out []string
	for i := range n {
		out = append(out, "region"+strconv.Itoa(i+1))
	}
	return out, nil
}

func (c devCommands) dev(ctx context.Context, o devOptions) (err error) {
	names, err := regionNames(o.regions)
	if err != nil {
		return err
	}
	if err := (outgoing.Policy{Allow: o.importOrigins, Networks: o.importNetworks}).Validate(); err != nil {
		return usageError{fmt.Errorf("--imports-allow, --imports-networks: %w", err)}
	}
	if o.zones < 1 || o.zones > 3 {
		return usageError{fmt.Errorf("--zones %d: must be 1 to 3", o.zones)}
	}
	if o.data == "" {
		if o.data, err = os.MkdirTemp("", "loggia-dev-"); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(o.data)) }()
	}
	if o.data, err = filepath.Abs(o.data); err != nil {
		return err
	}
	debug.SetMemoryLimit(int64(config.Defaults().Memory.Limit) * int64(len(names)))
	var nodes []*node.Node
	defer func() {
		// In reverse: the first region is the one that leads, as a rule.
		for i := len(nodes) - 1; i >= 0; i-- {
			err = errors.Join(err, nodes[i].Stop())
		}
	}()
	fatal := make(chan error, len(names))
	var token string
	var running atomic.Bool
	for i, name := range names {
		n, err := c.startDevNode(ctx, o, i, name, nodes, token, &running)
		if err != nil {
			return err
		}
		nodes = append(nodes, n)
		go func() { // ends with the process, which the first message ends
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
		err := ready(bounded, n)
		cancel()
		if err != nil {
			return fmt.Errorf("region %s is not ready: %w", names[i], err)
		}
	}
	owner, err := devOwner(ctx, o.data, nodes[0], token)
	if err != nil {
		return err
	}
	if err := c.devReady(o, names, nodes, token, owner); err != nil {
		return err
	}
	running.Store(true)
	defer running.Store(false)
	c.devConsoleLink(ctx, nodes[0], token)
	select {
	case <-ctx.Done():
		return nil
	case err := <-fatal:
		return err
	}
}

// startDevNode starts one region. With --port 0, it replaces a gossip port that was taken after it was picked.
func (c devCommands) startDevNode(ctx context.Context, o devOptions, i int, name string, nodes []*node.Node,
	token string, running *atomic.Bool) (*node.Node, error) {
	for retries := 3; ; retries-- {
		conf, err := c.devNode(ctx, o, i, name, nodes, token)
		if err != nil {
			return nil, err
		}
		log := slog.New(devLogFilter{Handler: logger(conf.Log, c.err).Handler(), running: running})
		n, err := node.Start(ctx, conf, version, log)
		if err == nil {
			return n, nil
		}
		// If the API port is taken too, another loggia dev may be using this directory.
		if o.port != 0 || retries == 0 || probePort(conf.Gossip.Listen) == nil || probePort(conf.Listen) != nil {
			return nil, fmt.Errorf("region %s: %w", name, err)
		}
		if err := os.Remove(filepath.Join(o.data, name, "gossip")); err != nil {
			return nil, err
		}
	}
}

// devNode is the configuration of one region.
func (c devCommands) devNode(ctx context.Context, o devOptions, i int, name string, nodes []*node.Node, token string) (config.Options, error) {
	dir := filepath.Join(o.data, name)
	listen, err := devAddress(dir, "address", o.port, 2*i)
	if err != nil {
		return config.Options{}, err
	}
	gossip, err := devAddress(dir, "gossip", o.port, 2*i+1)
	if err != nil {
		return config.Options{}, err
	}
	flags := map[string]string{"data": filepath.Join(dir, "node"), "region": name, "listen": listen, "gossip-listen": gossip,
		"rtt": "10ms", "store-path": filepath.Join(dir, "store"), "log-level": o.level,
		"collection-period": o.period.String(), "collection-grace": o.grace.String(),
		"checks-period": o.checks.String(), "checks-quick": o.quick.String()}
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
		return conf, usageError{err}
	}
	conf.Imports.Allow, conf.Imports.Networks = o.importOrigins, o.importNetworks
	conf.Stores, err = devStores(o, conf.Stores[0])
	return conf, err
}

// devAddress returns a loopback address, the same one every time for a directory.
func devAddress(dir, what string, base, offset int) (string, error) {
	file := filepath.Join(dir, what)
	if b, err := os.ReadFile(file); err == nil {
		return strings.TrimSpace(string(b)), nil
	}
	addr := fmt.Sprintf("127.0.0.1:%d", base+offset)
	if base == 0 {
		var err error
		if addr, err = freeDevAddress(offset % 2); err != nil {
			return "", err
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	return addr, atomicfile.Write(file, []byte(addr+"\n"), 0o600)
}

// firstToken waits until the cluster is founded and returns its access token.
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

// joinToken asks the first node to let another one in.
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

func pause(ctx context.Context) error {
	select {
	case <-time.After(50 * time.Millisecond):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// devReady writes the environment of clients.
func (c devCommands) devReady(o devOptions, names []string, nodes []*node.Node, token string, owner v1.Bootstrap) error {
	var all []string
	var b strings.Builder
	for _, n := range nodes {
		all = append(all, "https://"+n.Addr())
	}
	assign := func(name, value string) {
		fmt.Fprintf(&b, "export %s=%s\n", name, quote(value))
	}
	assign("LOGGIA_ADDRESS", all[0])
	for i, name := range names {
		assign("LOGGIA_ADDRESS_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_")), all[i])
	}
	assign("LOGGIA_TOKEN", token)
	assign("LOGGIA_CACERT", nodes[0].Dir().CAFile())
	if owner.ClientID != "" {
		for _, e := range environment(owner) {
			assign(e[0], e[1])
		}
	}
	if o.envFile != "" {
		if err := atomicfile.Write(o.envFile, []byte(b.String()), 0o600); err != nil {
			return err
		}
	}
	fmt.Fprintf(c.out, "%d regions are ready: %s\n", len(names), strings.Join(names, ", "))
	if o.envFile != "" {
		fmt.Fprintf(c.out, "for clients: . %s\n", o.envFile)
	} else {
		fmt.Fprint(c.out, b.String())
	}
	return nil
}
