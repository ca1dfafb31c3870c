// Command fleet measures three nodes under many simulated agents, and the deltas for real agents that update together.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"loggia/agent/follow"
	"loggia/agent/uplink"
	"loggia/api/client"
	"loggia/api/v1"
	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
)

const (
	galleryName, imageName, channel = "golden", "debian", "stable"

	image    = galleryName + "/" + imageName
	followed = image + "/" + channel

	oldVersion, newVersion, rolloutVersion = "1.0.0", "2.0.0", "3.0.0"

	maxPeakMiB                    = 256
	largeFleet, largeFleetPeakMiB = 10_000, 512
)

var (
	versions     = []string{oldVersion, newVersion, rolloutVersion}
	allPhases    = []string{"idle", "move", "revoke", "rollout", "restart"} // after the start
	followedName = follow.Name{Gallery: galleryName, Image: imageName, Version: channel}
)

// nodes are the nodes of the only region, which has the name of the first.
var nodes = []string{"a", "a2", "a3"}

// bench is one run. Its exported fields go into the JSON.
type bench struct {
	Machine measure.Machine `json:"machine"`
	results
	Release results `json:"release,omitzero"`
	measure.Verdicts

	loggia, baseline           string
	images, upgrade, config    string
	simulated, real, mib       int
	idle, ramp, install, watch time.Duration
	phases                     []string
	killLeader                 bool
}

// results are those of one binary. A part that did not run or failed is nil.
type results struct {
	Simulated *simulatedResult `json:"simulated,omitempty"`
	Real      *realResult      `json:"real,omitempty"`
}

func main() {
	var b bench
	flag.StringVar(&b.loggia, "loggia", "bin/loggia", "the binary")
	flag.StringVar(&b.baseline, "baseline", "", "the binary of the last release; empty: speed is not judged")
	flag.IntVar(&b.simulated, "agents", 1000, "simulated agents; 0 skips that part")
	flag.DurationVar(&b.ramp, "ramp", 5*time.Second, "period in which the simulated agents start")
	flag.DurationVar(&b.idle, "idle", 4*time.Minute, "length of the idle phase; the default exceeds the offline timeout")
	flag.DurationVar(&b.install, "install", 2*time.Second, "a simulated installation takes 1 to 2 times this")
	flag.DurationVar(&b.watch, "watch", 200*time.Second, "least length of the restart phase; the default exceeds the offline timeout")
	flag.BoolVar(&b.killLeader, "kill-leader", true, "the restart phase kills the leader, and otherwise a follower")
	flag.StringVar(&b.config, "config", "", "a further line for each node's file, such as 'memory: {limit: 160MiB}'")
	flag.IntVar(&b.real, "real", 20, "real agents; 0 skips that part")
	flag.StringVar(&b.images, "images", os.Getenv("LOGGIA_IMAGES"), "directory with v1.raw and the upgrade")
	flag.StringVar(&b.upgrade, "upgrade", "v2b", "image to which the real agents update: v2b (in place) or v2 (rebuilt)")
	flag.IntVar(&b.mib, "mib", 0, "give the real agents generated images of this size instead")
	phases := flag.String("phases", strings.Join(allPhases, ","), "the phases that follow the start of the simulated agents")
	out := flag.String("out", "bin/bench/fleet", "directory of fleet.json")
	clusterlab.Main("fleet", func(ctx context.Context) (err error) {
		flag.Parse()
		if min(b.simulated, b.real, b.mib) < 0 || min(b.ramp, b.install, b.watch) < 0 || b.idle <= 0 {
			return errors.New("-agents, -real, -mib, -ramp, -install and -watch must not be negative, and -idle must be positive")
		}
		b.phases = strings.Split(*phases, ",")
		if slices.ContainsFunc(b.phases, func(name string) bool { return !slices.Contains(allPhases, name) }) ||
			b.runs("revoke") && !b.runs("move") {
			return fmt.Errorf("-phases %q: choose from %s; revoke needs move", *phases, strings.Join(allPhases, ","))
		}
		if b.loggia, err = filepath.Abs(b.loggia); err != nil {
			return err
		}
		if b.baseline, err = b.UseBaseline(b.baseline); err != nil {
			return err
		}
		b.Machine = measure.ThisMachine()
		if b.simulated > 0 {
			err = b.withEachBinary(ctx, b.runSimulated)
		}
		if b.real > 0 && err == nil {
			err = b.withEachBinary(ctx, b.runReal)
		}
		b.judge()
		return errors.Join(err, b.Verdicts.Print(os.Stdout), measure.WriteJSON(filepath.Join(*out, "fleet.json"), b), b.Err())
	})
}

func (b *bench) runs(phase string) bool { return phase == "start" || slices.Contains(b.phases, phase) }

type cluster struct {
	*clusterlab.Cluster
	dir      string
	operator *client.Client
}

// part measures a cluster, prints a table and stores its result.
type part func(context.Context, cluster, *results) error

// withEachBinary runs a part on a cluster of this build, and then on one of the release.
func (b *bench) withEachBinary(ctx context.Context, job part) error {
	fmt.Println("this build:", b.loggia)
	if err := b.withCluster(ctx, b.loggia, job, &b.results); err != nil || b.baseline == "" {
		return err
	}
	fmt.Println("the release:", b.baseline)
	if err := b.withCluster(ctx, b.baseline, job, &b.Release); err != nil {
		return fmt.Errorf("the release: %w", err)
	}
	return nil
}

func (b *bench) withCluster(ctx context.Context, binary string, job part, into *results) (err error) {
	dir, err := os.MkdirTemp("", "loggia-fleet-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	lab, err := clusterlab.New(ctx, clusterlab.Options{Loggia: binary, Dir: dir, Regions: nodes, Config: b.config,
		Seconds: map[string]string{nodes[1]: nodes[0], nodes[2]: nodes[0]}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lab.Close()) }()
	c := cluster{Cluster: lab, dir: dir}
	if c.operator, err = c.client(0, lab.Token()); err != nil {
		return err
	}
	defer c.operator.Close()
	return job(ctx, c, into)
}

// client returns a client with connections of its own, which prefers one node.
func (c cluster) client(node int, token string) (*client.Client, error) {
	var addresses []string
	for i := range nodes {
		addresses = append(addresses, c.Address(nodes[(node+i)%len(nodes)]))
	}
	return client.New(client.Options{Addresses: addresses, Token: token, CACert: c.CACert(), IdleTimeout: uplink.IdleTimeout})
}

// publish publishes a version for each file, and sets the channel to the old one.
func (c cluster) publish(ctx context.Context, files ...string) error {
	for i, file := range files {
		if _, err := c.Run(ctx, io.Discard, nodes[0], "publish", file, image+"/"+versions[i], "--wait", "local"); err != nil {
			return err
		}
	}
	return c.move(ctx, oldVersion)
}

func (c cluster) move(ctx context.Context, version string) error {
	_, err := c.operator.SetChannel(ctx, galleryName, imageName, channel, v1.ChannelRequest{Version: version}, client.Precondition{})
	return err
}

// probe measures the CPU time and the peak memory of the nodes.
func (c cluster) probe() measure.Probe {
	servers := map[string]int{}
	for _, node := range nodes {
		servers[node] = c.Node(node).PID()
	}
	return measure.Probe{Servers: servers}
}

func peakOf(cost measure.Cost) int64 { return cost.ServerRSS(func(string) bool { return true }) }

func hostName(i int) string { return fmt.Sprintf("host-%05d", i) }
