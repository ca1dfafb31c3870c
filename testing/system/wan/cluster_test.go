//go:build gray

package wan

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/seeded"
)

var binary = flag.String("loggia", "", "absolute path of the loggia binary")

const (
	west, east, south = "west", "east", "south"
	// setupTimeout limits the steps that have no target of their own.
	setupTimeout = time.Minute
)

// cluster has three voters, of which west leads, and a gallery g with soft delete.
type cluster struct {
	*clusterlab.Cluster
	t    *testing.T
	dir  string
	rand *rand.Rand
}

func start(t *testing.T) *cluster {
	if *binary == "" {
		t.Fatal("-loggia must name the binary; run make test-gray")
	}
	c := &cluster{t: t, dir: t.TempDir(), rand: seeded.Rand(t)}
	regions := []string{west, east, south}
	var err error
	c.Cluster, err = clusterlab.New(t.Context(), clusterlab.Options{Loggia: *binary, Dir: c.dir, Regions: regions, Networks: true})
	c.require(err)
	t.Cleanup(func() {
		for _, region := range regions {
			if log, _ := os.ReadFile(c.Log(region)); t.Failed() {
				t.Logf("log of %s:\n%s", region, log[max(0, len(log)-6000):])
			}
		}
		c.require(c.Close())
	})
	c.run(west, "gallery", "create", "g", "--soft-delete")
	return c
}

func (c *cluster) require(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// requireLeader fails if an election has spoiled the condition that a test is about to stage.
func (c *cluster) requireLeader(region string) {
	c.t.Helper()
	var peers struct{ Value []v1.RaftPeer }
	c.require(c.Get(c.t.Context(), region, "/v1/raft/peers", &peers))
	if !slices.ContainsFunc(peers.Value, func(p v1.RaftPeer) bool { return p.Leader && p.Region == region }) {
		c.t.Fatalf("%s does not lead: %+v", region, peers)
	}
}

// try runs a loggia command in a region.
func (c *cluster) try(ctx context.Context, region string, args ...string) error {
	cmd := c.Lab.CommandContext(ctx, region, *binary, args...)
	cmd.Env = c.CLI(ctx, region).Env
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("loggia %s in %s: %w\n%s", strings.Join(args, " "), region, err, out)
	}
	return nil
}

func (c *cluster) run(region string, args ...string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), setupTimeout)
	defer cancel()
	c.require(c.try(ctx, region, args...))
}

// configureNetwork runs a command line in a region's namespace.
func (c *cluster) configureNetwork(region, line string) {
	c.t.Helper()
	words := strings.Fields(line)
	if out, err := c.Lab.Command(region, words[0], words[1:]...).CombinedOutput(); err != nil {
		c.t.Fatalf("%s: %v\n%s", line, err, out)
	}
}

// throttle makes the kernel limit one direction of a link. Loggia is not told.
func (c *cluster) throttle(from, to, rate string) {
	c.t.Helper()
	c.configureNetwork(from, "tc qdisc add dev "+c.Lab.Device(to)+" root tbf burst 16kb latency 100ms rate "+rate)
}

// random returns a raw disk that does not compress.
func (c *cluster) random(size int) []byte {
	data := make([]byte, size)
	for i := copy(data, "raw disk"); i < size; i++ {
		data[i] = byte(c.rand.Uint32())
	}
	return data
}

func (c *cluster) file(data []byte) string {
	name := filepath.Join(c.t.TempDir(), "disk")
	c.require(os.WriteFile(name, data, 0o600))
	return name
}

// publish returns once the version is complete in its own region.
func (c *cluster) publish(region, version string, data []byte, targets string, flags ...string) {
	c.t.Helper()
	c.run(region, append([]string{"publish", c.file(data), version, "--regions", targets, "--wait", "local"}, flags...)...)
}

type condition func(context.Context) error

// within waits for each condition in turn. All must hold before limit has passed.
func (c *cluster) within(limit time.Duration, what string, conditions ...condition) {
	c.t.Helper()
	began := time.Now()
	ctx, cancel := context.WithTimeout(c.t.Context(), limit)
	defer cancel()
	for _, holds := range conditions {
		for err := holds(ctx); err != nil; err = holds(ctx) {
			select {
			case <-time.After(200 * time.Millisecond):
			case <-ctx.Done():
				c.t.Fatalf("%s: not within %v: %v", what, limit, err)
			}
		}
	}
	c.t.Logf("%s: after %.1f s", what, time.Since(began).Seconds())
}

func (c *cluster) succeeds(region string, args ...string) condition {
	return func(ctx context.Context) error { return c.try(ctx, region, args...) }
}

// replicas holds if ok is true for at least n of a version's replicas in a region.
func (c *cluster) replicas(region, version string, n int, ok func(v1.Replica) bool) condition {
	return func(ctx context.Context) error {
		status, err := c.Status(ctx, region, version)
		for _, r := range status.Regions {
			if r.Region == region && len(r.Replicas)-len(slices.DeleteFunc(slices.Clone(r.Replicas), ok)) >= n {
				return nil
			}
		}
		return fmt.Errorf("%s: %+v (%v)", version, status.Regions, err)
	}
}

func complete(r v1.Replica) bool { return r.State == "Completed" }
func running(r v1.Replica) bool  { return r.State == "Replicating" }
func hasData(r v1.Replica) bool  { return r.Sent > 0 || complete(r) }

// serves holds if a pull in a region returns the data.
func (c *cluster) serves(region, name string, want []byte) condition {
	return func(ctx context.Context) error {
		out := filepath.Join(c.t.TempDir(), "disk")
		if err := c.try(ctx, region, "pull", name, "-o", out); err != nil {
			return err
		}
		if got, err := os.ReadFile(out); !slices.Equal(got, want) {
			return fmt.Errorf("%s in %s is another disk (%v)", name, region, err)
		}
		return nil
	}
}

func (c *cluster) received(region, from string) int64 {
	traffic, err := c.Lab.Between(region, from)
	c.require(err)
	return traffic.Received
}

func (c *cluster) stored(region string) (total int64) {
	c.require(filepath.Walk(filepath.Join(c.dir, region, "store"), func(_ string, info fs.FileInfo, err error) error {
		if os.IsNotExist(err) { // a temporary file
			return nil
		}
		if err == nil && !info.IsDir() {
			total += info.Size()
		}
		return err
	}))
	return total
}
