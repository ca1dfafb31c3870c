package clusterlab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"loggia/testing/harness/netlab"
	"loggia/testing/harness/ports"
)

// Options describe a cluster.
type Options struct {
	Loggia    string // the binary
	Dir       string // the working directory
	Regions   []string
	Seconds   map[string]string // maps an entry of Regions to the region that it is a second node of, sharing its store
	Extra     []string          // further network namespaces, for clients
	Networks  bool              // gives each region a network namespace; otherwise all use loopback
	RTT       time.Duration     // between any two of them; needs Networks
	RateMbit  int
	TCPBuffer int      // see netlab.Options
	Loss      float64  // see netlab.Options
	S3        string   // versitygw or minio; empty: the filesystem store
	S3In      string   // the entry of Extra in which the S3 server of a single region runs; empty: the region itself
	S3Helper  []string // the command that calls ServeS3 with the appended arguments; defaults to Main's helper
	Voters    int      // how many of the first regions vote; 0: all. The others run at a lower CPU priority.
	MemoryCap int64    // bytes for each daemon and its page cache, which the kernel enforces; see the function MemoryCap
	LogLevel  string
	Config    string // further lines of every daemon's configuration
	// EditConfig, if set, rewrites the configuration of a region's daemon before its first start.
	EditConfig func(region, config string) (string, error)
}

// Cluster is a running cluster. Only its CLI method is safe for concurrent use.
type Cluster struct {
	o       Options
	Lab     *netlab.Lab // nil without Networks
	nodes   map[string]*Process
	s3      map[string]*Bucket
	ports   map[regionPort]int // nil with Networks
	joined  []string           // the regions that Join has added
	cgroups map[string]string  // directories by region, with MemoryCap
	token   string
	spawner *spawner
	peak    int64 // highest peak RSS of a command started by Run, in bytes
}

// New makes a cluster and waits until every region is ready.
func New(ctx context.Context, o Options) (*Cluster, error) {
	if len(o.S3Helper) == 0 {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		o.S3Helper = []string{self, helperArg}
	}
	c := &Cluster{o: o, nodes: map[string]*Process{}, s3: map[string]*Bucket{}, cgroups: map[string]string{}, spawner: newSpawner()}
	if err := c.build(ctx); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

func (c *Cluster) build(ctx context.Context) (err error) {
	if c.o.Networks {
		c.Lab, err = netlab.New(netlab.Options{Regions: append(append([]string(nil), c.o.Regions...), c.o.Extra...),
			RTT: c.o.RTT, RateMbit: c.o.RateMbit, Loss: c.o.Loss, TCPBuffer: c.o.TCPBuffer})
	} else {
		err = c.reservePorts()
	}
	if err != nil {
		return err
	}
	for i, r := range c.o.Regions {
		if c.o.S3 != "" && c.regionOf(r) == r {
			if c.s3[r], err = c.startS3(ctx, r, c.o.S3); err != nil {
				return err
			}
		}
		if err := c.configure(ctx, r, i == 0); err != nil {
			return err
		}
		if err := c.Start(ctx, r); err != nil {
			return err
		}
		if i == 0 {
			if c.token, err = awaitFile(ctx, filepath.Join(c.dir(r), "node", "admin.token")); err != nil {
				return err
			}
		}
		if err := c.WaitReady(ctx, r); err != nil {
			return err
		}
	}
	return c.waitVoters(ctx)
}

func (c *Cluster) dir(region string) string { return filepath.Join(c.o.Dir, region) }

// regionOf returns the region that a node belongs to.
func (c *Cluster) regionOf(name string) string {
	if first, ok := c.o.Seconds[name]; ok {
		return first
	}
	return name
}

// raftRole is the Raft role that a region joins with.
func (c *Cluster) raftRole(region string) string {
	if slices.Contains(c.joined, region) || c.o.Voters > 0 && slices.Index(c.o.Regions, region) >= c.o.Voters {
		return "standby"
	}
	return "voter"
}

// host is the address of a region, or of a client's namespace.
func (c *Cluster) host(region string) netip.Addr {
	if c.Lab != nil {
		return c.Lab.Addr(region, 0)
	}
	return netip.MustParseAddr("127.0.0.1")
}

// The ports of a region in its own network namespace. On loopback, reserved ports replace them.
const apiPort, gossipPort, s3Port = 7443, 7444, 9443

type regionPort struct {
	region string
	base   int
}

func (c *Cluster) reservePorts() (err error) {
	c.ports = map[regionPort]int{}
	for _, region := range c.o.Regions {
		for _, base := range []int{apiPort, gossipPort, s3Port} {
			if c.ports[regionPort{region, base}], err = ports.Reserve(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *Cluster) port(region string, base int) int {
	if c.Lab != nil {
		return base
	}
	port, ok := c.ports[regionPort{region, base}]
	if !ok {
		panic("clusterlab: no region " + region)
	}
	return port
}

// Address is a region's https URL.
func (c *Cluster) Address(region string) string {
	return fmt.Sprintf("https://%s:%d", c.host(region), c.port(region, apiPort))
}

// CACert is the file with the cluster's CA.
func (c *Cluster) CACert() string {
	return filepath.Join(c.dir(c.o.Regions[0]), "node", "ca.crt")
}

// Token is the operator's access token.
func (c *Cluster) Token() string { return c.token }

// configure writes the YAML configuration of a region's daemon.
func (c *Cluster) configure(ctx context.Context, region string, first bool) (err error) {
	if err := os.MkdirAll(c.dir(region), 0o700); err != nil {
		return err
	}
	rtt := max(c.o.RTT, 10*time.Millisecond)
	var b strings.Builder
	fmt.Fprintf(&b, "data: %s\nregion: %s\nlisten: %s:%d\n", filepath.Join(c.dir(region), "node"), c.regionOf(region), c.host(region), c.port(region, apiPort))
	fmt.Fprintf(&b, "gossip: {listen: '%s:%d'}\nlog: {level: %s}\n", c.host(region), c.port(region, gossipPort), c.level())
	cluster := fmt.Sprintf("rtt: %s", rtt)
	if first {
		cluster += ", bootstrap: true"
	} else {
		token, err := c.CLI(ctx, region, "members", "join-token", "--region", c.regionOf(region), "--seat", c.raftRole(region), "--address", c.Address(c.o.Regions[0])).Output()
		if err != nil {
			return fmt.Errorf("join token for %s: %w", region, describe(err))
		}
		file := filepath.Join(c.dir(region), "join.token")
		if err := os.WriteFile(file, token, 0o600); err != nil {
			return err
		}
		cluster += fmt.Sprintf(", join: ['%s'], token_file: %s", strings.TrimPrefix(c.Address(c.o.Regions[0]), "https://"), file)
	}
	fmt.Fprintf(&b, "cluster: {%s}\nstores:\n%s", cluster, c.storeConfig(c.regionOf(region)))
	config := b.String() + c.o.Config
	if c.o.EditConfig != nil {
		if config, err = c.o.EditConfig(region, config); err != nil {
			return err
		}
	}
	return os.WriteFile(c.ConfigFile(region), []byte(config), 0o600)
}

func (c *Cluster) level() string {
	if c.o.LogLevel != "" {
		return c.o.LogLevel
	}
	return "info"
}

func (c *Cluster) storeConfig(region string) string {
	if s := c.s3[region]; s != nil {
		return fmt.Sprintf("- name: main\n  kind: s3\n  s3: {endpoint: '%s', bucket: %s, access_key: %s, secret_key: %s, ca_file: %s, style: path}\n",
			s.Endpoint, s.Bucket, s.AccessKey, s.SecretKey, s.CAFile)
	}
	return fmt.Sprintf("- {name: main, kind: filesystem, path: %s}\n", filepath.Join(c.dir(region), "store"))
}

// command makes a command that runs in a region's network.
func (c *Cluster) command(ctx context.Context, region, name string, args ...string) *exec.Cmd {
	if c.Lab != nil {
		return c.Lab.Command(region, name, args...)
	}
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// CLI returns a loggia command that runs in a region and uses that region's node. In a client's namespace, it uses the
// first region's node.
func (c *Cluster) CLI(ctx context.Context, region string, args ...string) *exec.Cmd {
	cmd := c.command(ctx, region, c.o.Loggia, args...)
	cmd.SysProcAttr.Pdeathsig = 0 // it exits on its own, or is killed when the network closes
	at := region
	if !c.isRegion(region) {
		at = c.o.Regions[0]
	}
	cmd.Env = append(os.Environ(), "LOGGIA_ADDRESS="+c.Address(at), "LOGGIA_TOKEN="+c.token, "LOGGIA_CACERT="+c.CACert(),
		"XDG_STATE_HOME="+filepath.Join(c.o.Dir, "state"), "XDG_CACHE_HOME="+filepath.Join(c.o.Dir, "known"), "LOGGIA_OUTPUT=table")
	return cmd
}

func (c *Cluster) isRegion(name string) bool {
	for _, r := range c.o.Regions {
		if r == name {
			return true
		}
	}
	return false
}

// Run runs a loggia command and returns its standard output. Its messages go to out.
func (c *Cluster) Run(ctx context.Context, out io.Writer, region string, args ...string) (string, error) {
	cmd := c.CLI(ctx, region, args...)
	cmd.Stderr = out
	b, err := cmd.Output()
	if cmd.ProcessState != nil {
		c.peak = max(c.peak, MaxRSS(cmd))
	}
	if err != nil {
		return string(b), fmt.Errorf("loggia %s: %w", strings.Join(args, " "), describe(err))
	}
	return strings.TrimSpace(string(b)), nil
}

// CommandPeakRSS returns the highest peak memory of any command started by Run, in bytes.
func (c *Cluster) CommandPeakRSS() int64 { return c.peak }

// describe adds a command's standard error to its error.
func describe(err error) error {
	var e *exec.ExitError
	if errors.As(err, &e) && len(e.Stderr) > 0 {
		return fmt.Errorf("%w: %s", err, strings.TrimSpace(string(e.Stderr)))
	}
	return err
}

// WaitReady blocks until a region can serve.
func (c *Cluster) WaitReady(ctx context.Context, region string) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return c.until(ctx, "region "+region+" to be ready", func() (bool, error) {
		if err := c.nodes[region].alive(); err != nil {
			return false, err
		}
		return c.ready(ctx, region), nil
	})
}

// waitVoters blocks until every region votes.
func (c *Cluster) waitVoters(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	want := cmp.Or(c.o.Voters, len(c.o.Regions))
	want -= (want + 1) % 2
	return c.until(ctx, "all regions to vote", func() (bool, error) {
		out, err := c.CLI(ctx, c.o.Regions[0], "operator", "raft", "list-peers", "-o", "json").Output()
		return err == nil && strings.Count(string(out), `"voter": true`) >= want, nil
	})
}

// until waits for a condition.
func (c *Cluster) until(ctx context.Context, what string, ok func() (bool, error)) error {
	t := time.NewTicker(100 * time.Millisecond)
	defer t.Stop()
	for {
		done, err := ok()
		if done || err != nil {
			return err
		}
		select {
		case <-t.C:
		case <-ctx.Done():
			return fmt.Errorf("waited for %s: %w", what, ctx.Err())
		}
	}
}

// Close kills everything that runs.
func (c *Cluster) Close() error {
	var errs []error
	for _, p := range c.nodes {
		errs = append(errs, p.Kill())
	}
	for _, s := range c.s3 {
		if s != nil {
			errs = append(errs, s.helper.Stop())
		}
	}
	for region, dir := range c.cgroups {
		errs = append(errs, os.Remove(dir))
		delete(c.cgroups, region)
	}
	if c.Lab != nil {
		errs = append(errs, c.Lab.Close())
	}
	c.spawner.close()
	return errors.Join(errs...)
}

func awaitFile(ctx context.Context, file string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		if b, err := os.ReadFile(file); err == nil {
			return strings.TrimSpace(string(b)), nil
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return "", fmt.Errorf("%s did not appear: %w", file, ctx.Err())
		}
	}
}
