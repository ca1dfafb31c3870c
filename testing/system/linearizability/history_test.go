//go:build full

package linearizability

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"loggia/api/v1"
	"loggia/internal/backoff"
	"loggia/testing/harness/clusterlab"
)

var (
	histories = flag.Int("histories", 1, "number of histories to check")
	binary    = flag.String("loggia", "", "absolute path of the server binary (default: build it)")
	regions   = []string{"a", "b", "c"}
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestHistoriesAreLinearizable(t *testing.T) {
	loggia := *binary
	if loggia == "" {
		loggia = filepath.Join(t.TempDir(), "loggia")
		build := exec.Command("go", "build", "-o", loggia, "loggia/cmd/loggia")
		build.Env = append(os.Environ(), "CGO_ENABLED=0") // shares the cache with make build
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	for seed := range uint64(*histories) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			c, err := clusterlab.New(t.Context(), clusterlab.Options{Loggia: loggia, Dir: t.TempDir(), Regions: regions, Networks: true})
			must(t, err)
			defer func() { must(t, c.Close()) }()
			check(t, record(t, c, seed))
		})
	}
}

type fault struct {
	name           string
	inject, repair func(region string) error
}

func faults(ctx context.Context, c *clusterlab.Cluster) []fault {
	signal := func(s syscall.Signal) func(string) error {
		return func(region string) error { return syscall.Kill(c.Node(region).PID(), s) }
	}
	return []fault{
		{"kill -9", func(region string) error { return c.Node(region).Kill() }, func(region string) error { return c.Start(ctx, region) }},
		{"SIGSTOP", signal(syscall.SIGSTOP), signal(syscall.SIGCONT)},
		{"partition", c.Lab.Partition, c.Lab.Heal},
	}
}

// record runs the clients through each fault once. A fault lasts until the other two nodes have served reads and writes.
// Even seeds always hit the leader, odd seeds any node.
func record(t *testing.T, c *clusterlab.Cluster, seed uint64) []operation {
	w := &workload{cluster: c, keys: []string{"x", "y", "z"}, began: time.Now()}
	for _, key := range w.keys {
		_, err := c.Run(t.Context(), io.Discard, regions[0], "gallery", "create", key)
		must(t, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	stop := func() {
		cancel()
		clients.Wait()
	}
	defer stop()
	for client := range len(regions) * clientsPerNode {
		clients.Go(func() { w.runClient(ctx, client, rand.New(rand.NewPCG(seed, uint64(client+1)))) })
	}
	must(t, w.awaitProgress(ctx, regions))
	random, all := rand.New(rand.NewPCG(seed, 0)), faults(t.Context(), c)
	for _, i := range random.Perm(len(all)) {
		victim := regions[random.IntN(len(regions))]
		if seed%2 == 0 {
			victim = leader(t, c)
		}
		t.Logf("%s: %s of %s", time.Since(w.began).Round(time.Millisecond), all[i].name, victim)
		must(t, all[i].inject(victim))
		must(t, w.awaitProgress(ctx, slices.DeleteFunc(slices.Clone(regions), func(r string) bool { return r == victim })))
		must(t, all[i].repair(victim))
		must(t, w.awaitProgress(ctx, regions))
	}
	stop()
	return w.history
}

func leader(t *testing.T, c *clusterlab.Cluster) string {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for backoff.Sleep(ctx, 100*time.Millisecond) == nil {
		for _, region := range regions {
			var s v1.Status
			if c.Get(ctx, region, "/v1/status", &s) == nil && s.Leader == s.Node {
				return region
			}
		}
	}
	t.Fatal("no leader within a minute")
	return ""
}

func check(t *testing.T, history []operation) {
	counts := map[string]int{}
	for _, op := range history {
		counts[fmt.Sprint(op.verb, "/", op.outcome)]++
	}
	t.Log(counts)
	result, info := porcupine.CheckOperationsVerbose(register, checkable(history), 2*time.Minute)
	if result == porcupine.Ok {
		return
	}
	file, err := os.CreateTemp("", "loggia-history-*.html")
	must(t, err)
	defer file.Close()
	t.Errorf("Porcupine's result is %s; the history is in %s", result, file.Name())
	must(t, porcupine.Visualize(register, info, file))
}
