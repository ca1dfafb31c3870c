//go:build full

package power

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"loggia/internal/backoff"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
	"loggia/testing/harness/seeded"
)

const (
	host        = "host" // the machine of the agent; the others are named after their regions
	waitTimeout = 2 * time.Minute
)

var (
	cuts    = flag.Int("cuts", 3, "number of power cuts")
	binary  = flag.String("loggia", "", "absolute path of the loggia binary (default: build it)")
	regions = []string{"a", "b", "c"}
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// system is a cluster and an agent, with a record of what the cluster has acknowledged.
type system struct {
	*clusterlab.Cluster
	t     *testing.T
	dir   string
	seed  uint64
	disks map[string][]disk // by machine
	agent *exec.Cmd

	images        []string // acknowledged image definitions
	live, deleted []int    // acknowledged versions; one whose deletion was interrupted is in neither
	installed     int      // the last version that the agent is known to have reported
	collections   int      // finished GC runs

	nextImage, nextVersion int
}

func TestPowerCuts(t *testing.T) {
	s := start(t, "")
	rng := rand.New(rand.NewPCG(s.seed, 1))
	for n := range *cuts {
		machines := [][]string{{regions[n/3%len(regions)]}, append([]string{host}, regions...), {host}}[n%3]
		began := time.Now()
		s.underLoad(rng, func() {
			delay := time.Since(began) // at least one release, so the cut can hit any step of the next
			if len(machines) == 1 && machines[0] == host {
				s.awaitInstall()
				delay = 300 * time.Millisecond
			}
			_ = backoff.Sleep(t.Context(), time.Duration(rng.Float64()*float64(delay))) // a random moment
			s.cut(machines)
		})
		s.restart(machines)
		s.check()
		t.Logf("cut %d of %v, %s; so far %d image definitions, %d publishes, %d deletions, %d GC runs", n+1, machines,
			time.Since(began).Round(time.Second), len(s.images), len(s.live)+len(s.deleted), len(s.deleted), s.collections)
	}
}

// start starts the cluster and the agent. imagesKind is the file system for the agent's images, or "" for a random one.
func start(t *testing.T, imagesKind string) *system {
	s := &system{t: t, dir: t.TempDir(), seed: seeded.Seed(t), disks: map[string][]disk{}}
	if *binary == "" {
		*binary = filepath.Join(s.dir, "loggia")
		t.Cleanup(func() { *binary = "" })
		build := exec.Command("go", "build", "-o", *binary, "loggia/cmd/loggia")
		build.Env = append(os.Environ(), "CGO_ENABLED=0") // shares the cache with make build
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	// Each directory has its own file system. On a shared one, a sync of the Raft log would also commit the store's renames.
	for i, machine := range append([]string{host}, regions...) {
		names := []string{"node", "store"}
		if machine == host {
			names = []string{"state", "images"}
		}
		for j, name := range names {
			kind := []string{"ext4", "xfs"}[(s.seed+uint64(i+j))%2]
			if name == "images" && imagesKind != "" {
				kind = imagesKind
			}
			s.disks[machine] = append(s.disks[machine], newDisk(t, kind, filepath.Join(s.dir, machine, name)))
		}
	}
	t.Cleanup(func() {
		for machine := range s.disks {
			if log, _ := os.ReadFile(filepath.Join(s.dir, machine, "log")); t.Failed() {
				t.Logf("the end of the log of %s:\n%s", machine, log[max(0, len(log)-4000):])
			}
		}
	})
	var err error
	s.Cluster, err = clusterlab.New(t.Context(), clusterlab.Options{Loggia: *binary, Dir: s.dir, Regions: regions,
		Config: "collection: {grace: 1s}\nchecks: {repair: false}\n"}) // a repair would hide a loss
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	s.ok("a", "gallery", "create", "meta")
	must(t, s.release(t.Context(), "a", "all"))
	config := s.ok("a", "host", "add", host, "--scope", "g") +
		"\nstate: state\nimages: [{follow: g/i/stable, keep: 2, directory: {path: images}}]\n"
	must(t, os.WriteFile(filepath.Join(s.dir, host, "agent.yaml"), []byte(config), 0o600))
	s.startAgent()
	t.Cleanup(s.killAgent)
	s.check()
	return s
}

func (s *system) startAgent() {
	log, err := os.OpenFile(filepath.Join(s.dir, host, "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must(s.t, err)
	defer log.Close()
	agent := exec.Command(*binary, "agent", "--config", filepath.Join(s.dir, host, "agent.yaml"))
	agent.Env, agent.Stderr = []string{"HOME=" + s.dir}, log
	agent.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(s.t, agent.Start())
	s.agent = agent
}

func (s *system) killAgent() { _, _ = s.agent.Process.Kill(), s.agent.Wait() }

// run returns the standard output of a command that uses a region's node.
func (s *system) run(ctx context.Context, region string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	var stderr strings.Builder
	cmd := s.CLI(ctx, region, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("region %s: loggia %s: %w: %.1000q\n%s", region, strings.Join(args, " "), err, out, &stderr)
	}
	return string(out), nil
}

// ok runs a command that must succeed.
func (s *system) ok(region string, args ...string) string {
	s.t.Helper()
	out, err := s.run(s.t.Context(), region, args...)
	must(s.t, err)
	return out
}

func number(n int) string  { return fmt.Sprint("1.0.", n) }
func version(n int) string { return "g/i/" + number(n) }

// content returns the disk of a version. Half is unique. The rest recurs, so that publishes reuse chunks that GC has marked.
func (s *system) content(n int) []byte {
	data := make([]byte, 8<<20)
	_, _ = io.ReadFull(disks.Stream(s.seed+uint64(n)), data[:len(data)/2])
	_, _ = io.ReadFull(disks.Stream(s.seed-1-uint64(n%5)), data[len(data)/2:])
	return data
}

// release publishes the next version, moves the channel to it, and deletes all but the 3 newest.
func (s *system) release(ctx context.Context, region, wait string) error {
	n, file := s.nextVersion, filepath.Join(s.dir, "disk.raw")
	s.nextVersion++
	if err := os.WriteFile(file, s.content(n), 0o600); err != nil {
		return err
	}
	if _, err := s.run(ctx, region, "publish", file, version(n), "--regions", "a,b,c", "--wait", wait); err != nil {
		return err
	}
	s.live = append(s.live, n)
	if _, err := s.run(ctx, region, "channel", "set", "g/i/stable", number(n)); err != nil {
		return err
	}
	for len(s.live) > 3 {
		oldest := s.live[0]
		s.live = s.live[1:]
		if _, err := s.run(ctx, region, "version", "delete", version(oldest)); err != nil {
			return err
		}
		s.deleted = append(s.deleted, oldest)
	}
	return nil
}

// underLoad calls cut while clients repeat releases, metadata writes and GC, once each of them has succeeded.
// It then kills the clients, so that no retry can replace a lost write.
func (s *system) underLoad(rng *rand.Rand, cut func()) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer cancel()
	requests := []func(region string, rng *rand.Rand) error{
		func(region string, rng *rand.Rand) error {
			return s.release(ctx, region, []string{"local", "all"}[rng.IntN(2)])
		},
		func(region string, _ *rand.Rand) (err error) {
			name := fmt.Sprint("i", s.nextImage)
			s.nextImage++
			if _, err = s.run(ctx, region, "image", "create", "meta/"+name); err == nil {
				s.images = append(s.images, name)
			}
			return err
		},
		func(region string, _ *rand.Rand) (err error) {
			if _, err = s.run(ctx, region, "operator", "gc", "--region", region); err == nil {
				s.collections++
			}
			return err
		},
	}
	succeeded := make(chan struct{}, len(requests))
	for _, request := range requests {
		rng := rand.New(rand.NewPCG(rng.Uint64(), 1))
		signal := sync.OnceFunc(func() { succeeded <- struct{}{} })
		clients.Go(func() {
			for backoff.Sleep(ctx, 100*time.Millisecond) == nil {
				if err := request(regions[rng.IntN(len(regions))], rng); err == nil {
					signal()
				} else if ctx.Err() == nil {
					s.t.Logf("not acknowledged: %v", err)
				}
			}
		})
	}
	for range requests {
		select {
		case <-succeeded:
		case <-time.After(waitTimeout):
			s.t.Fatal("a client never succeeded")
		}
	}
	cut()
}

// awaitInstall returns when a new file appears in the agent's image directory.
func (s *system) awaitInstall() {
	pattern := filepath.Join(s.dir, host, "images", "*")
	before, _ := filepath.Glob(pattern)
	ctx, cancel := context.WithTimeout(s.t.Context(), waitTimeout)
	defer cancel()
	for backoff.Sleep(ctx, 5*time.Millisecond) == nil {
		now, _ := filepath.Glob(pattern)
		if slices.ContainsFunc(now, func(name string) bool { return !slices.Contains(before, name) }) {
			return
		}
	}
	s.t.Fatal("the agent began no installation")
}

// cut stops the processes first, so that they cannot react to I/O errors that a real power failure would never show them.
func (s *system) cut(machines []string) {
	must(s.t, s.Exited())
	for _, machine := range machines {
		if machine == host {
			must(s.t, s.agent.Process.Signal(syscall.SIGSTOP))
		} else {
			must(s.t, syscall.Kill(s.Node(machine).PID(), syscall.SIGSTOP))
		}
	}
	for _, machine := range machines {
		for _, d := range s.disks[machine] {
			must(s.t, d.shutDown())
		}
		if machine == host {
			s.killAgent()
		} else {
			must(s.t, s.Node(machine).Kill())
		}
	}
}

func (s *system) restart(machines []string) {
	for _, machine := range machines {
		for _, d := range s.disks[machine] {
			d.remount(s.t)
		}
		if machine == host {
			s.checkImage() // before the agent can repair it
			s.startAgent()
		} else {
			must(s.t, s.Start(s.t.Context(), machine))
		}
	}
	for _, region := range regions {
		must(s.t, s.WaitReady(s.t.Context(), region))
	}
}

// checkImage asserts that the agent's link leads to a complete version, and not to one before the last that it reported.
func (s *system) checkImage() {
	link := filepath.Join(s.dir, host, "images", "i-stable.raw")
	target, err := os.Readlink(link)
	must(s.t, err)
	var n int
	_, err = fmt.Sscanf(target, "i-1.0.%d.raw", &n)
	must(s.t, err)
	if n < s.installed {
		s.t.Fatalf("the agent reported %s, but its link leads to %s", number(s.installed), target)
	}
	if got, err := os.ReadFile(link); !bytes.Equal(got, s.content(n)) {
		s.t.Fatalf("the agent's current image %s has the wrong bytes (%d bytes, error %v)", target, len(got), err)
	}
}

func (s *system) check() {
	newest := s.live[len(s.live)-1]
	for _, region := range regions {
		// A write through this node makes it catch up with the Raft log. It also repeats an interrupted move.
		s.ok(region, "channel", "set", "g/i/stable", number(newest))
		images := s.ok(region, "image", "list", "meta", "--output", "json")
		for _, name := range s.images {
			if !strings.Contains(images, `"`+name+`"`) {
				s.t.Fatalf("region %s lost the image definition %s", region, name)
			}
		}
		versions := strings.Fields(s.ok(region, "version", "list", "g/i", "--quiet"))
		for _, n := range s.live {
			if !slices.Contains(versions, version(n)) {
				s.t.Fatalf("region %s lost %s; it has %v", region, version(n), versions)
			}
		}
		for _, n := range s.deleted {
			if slices.Contains(versions, version(n)) {
				s.t.Fatalf("region %s has the deleted version %s again", region, version(n))
			}
		}
		s.ok(region, "verify", "--region", region)
	}
	for _, n := range s.live {
		s.ok("a", "wait", version(n), "--through-failures")
		for _, region := range regions {
			if s.ok(region, "pull", version(n), "-o", "-") != string(s.content(n)) {
				s.t.Fatalf("%s has the wrong bytes in region %s", version(n), region)
			}
		}
	}
	s.ok("a", "wait", "g/i/stable", "--hosts", "--version", number(newest), "--through-failures")
	s.installed = newest
	s.checkImage()
}
