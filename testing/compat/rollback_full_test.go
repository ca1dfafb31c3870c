//go:build full

package compat

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/internal/backoff"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
	"loggia/transfer/index"
	"loggia/transfer/serve/servetest"
)

const (
	region = "a"
	// modelChunks give a segment of over 8 MiB.
	modelChunks = 200 << 10
)

// rollback is a cluster whose binary changes between a release and this build.
type rollback struct {
	*clusterlab.Cluster
	t                 *testing.T
	dir               string
	released, current string
	live              map[string][]byte // the disks with real bytes, by version
	serial            uint32
}

// The last release reads what this build has published, merged and collected: as a node while the cluster version is held,
// with this build's data directory and cache, and with loggia rescue at any time.
func TestReleaseReadsWhatThisBuildWrites(t *testing.T) {
	t.Setenv("LOGGIA_SERVER_HOLD_VERSION", fmt.Sprint(command.FloorVersion))
	r := startRelease(t, "", region)
	r.churn()

	r.switchTo(r.current)
	models := r.publishModels()
	r.eventually("a lookup table", func() bool { return len(r.glob("node/cache/*/*/*/runs/*")) > 0 })
	for _, model := range models[1:] {
		r.run("version", "delete", model, "--yes")
	}
	r.churn()
	r.checkRescue()

	r.switchTo(r.released)
	r.checkNode()
	r.churn() // outdates the lookup table
	r.checkNode()

	check(t, os.Unsetenv("LOGGIA_SERVER_HOLD_VERSION"))
	r.switchTo(r.current)
	r.eventually("the cluster version to rise", func() bool {
		var status v1.Status
		return r.Get(t.Context(), region, "/v1/status", &status) == nil && status.ClusterVersion == command.CurrentVersion
	})
	r.publishModels()
	r.churn()
	if size := r.largestSegment(); size <= index.DefaultSegment {
		t.Errorf("the largest segment has only %d bytes", size)
	}
	r.checkNode()
	r.checkRescue()
}

// A node of this build refuses to run beside a release below the floor, and both ways that it names work.
func TestRollingUpgradeFromBelowTheFloorIsRefused(t *testing.T) {
	regions := []string{region, "b", "c"}
	r := startRelease(t, "2ed26e89", regions...) // 0.9.0
	r.churn()

	check(t, r.Node(region).Stop())
	r.install(r.current)
	check(t, r.Start(t.Context(), region))
	err := r.WaitReady(t.Context(), region)
	for _, want := range []string{"refusing a rolling upgrade", "node by node to " + command.FloorRelease, "stop all nodes"} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Fatalf("the start lacks %q: %v", want, err)
		}
	}
	r.install(r.released)
	r.output(r.CLI(t.Context(), "b", "gallery", "create", "unharmed"))
	r.startAll(region)
	r.checkNode()

	for _, name := range regions {
		check(t, r.Node(name).Stop())
	}
	r.install(r.current)
	r.startAll(regions...)
	r.checkNode()
}

func (r *rollback) startAll(regions ...string) {
	for _, name := range regions {
		check(r.t, r.Start(r.t.Context(), name))
	}
	for _, name := range regions {
		check(r.t, r.WaitReady(r.t.Context(), name))
	}
}

// startRelease starts one node for each region. An empty commit stands for the last release.
func startRelease(t *testing.T, commit string, regions ...string) *rollback {
	r := &rollback{t: t, dir: t.TempDir(), live: map[string][]byte{}}
	source := exec.Command("../../scripts/release-source.sh")
	source.Env = append(os.Environ(), "LOGGIA_RELEASE="+commit)
	r.released = r.build("released", strings.TrimSpace(r.output(source)))
	r.current = r.build("current", "../..")

	check(t, os.Symlink(r.released, r.binary()))
	var err error
	r.Cluster, err = clusterlab.New(t.Context(), clusterlab.Options{Loggia: r.binary(), Dir: r.dir, Regions: regions,
		Config: "collection: {grace: 1s}\nchecks: {repair: false}\n"}) // a repair would hide a loss
	check(t, err)
	t.Cleanup(func() {
		if check(t, r.Close()); t.Failed() {
			log := r.log()
			t.Log(log[max(0, len(log)-4000):])
		}
	})
	return r
}

func (r *rollback) binary() string { return filepath.Join(r.dir, "loggia") }

func (r *rollback) build(name, source string) string {
	binary := filepath.Join(r.dir, name)
	r.output(exec.Command("go", "-C", source, "build", "-o", binary, "./cmd/loggia"))
	return binary
}

func (r *rollback) output(cmd *exec.Cmd) string {
	r.t.Helper()
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		r.t.Fatalf("%v: %v\n%s", cmd.Args, err, &stderr)
	}
	return string(out)
}

func (r *rollback) run(args ...string) string {
	r.t.Helper()
	return r.output(r.CLI(r.t.Context(), region, args...))
}

func (r *rollback) log() string {
	log, err := os.ReadFile(r.Log(region))
	check(r.t, err)
	return string(log)
}

func (r *rollback) eventually(what string, done func() bool) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.t.Context(), 3*time.Minute)
	defer cancel()
	for !done() {
		if backoff.Sleep(ctx, 500*time.Millisecond) != nil {
			r.t.Fatalf("waited in vain for %s", what)
		}
	}
}

// install selects the binary of the CLI, and of the nodes that start from now on.
func (r *rollback) install(binary string) {
	check(r.t, os.Remove(r.binary()))
	check(r.t, os.Symlink(binary, r.binary()))
}

func (r *rollback) switchTo(binary string) {
	check(r.t, r.Node(region).Stop())
	r.install(binary)
	r.startAll(region)
}

func (r *rollback) glob(pattern string) []string {
	files, err := filepath.Glob(filepath.Join(r.dir, region, pattern))
	check(r.t, err)
	return files
}

func (r *rollback) largestSegment() (size int64) {
	for _, file := range r.glob("store/objects/*/*/i/*/*") {
		if info, err := os.Stat(file); err == nil {
			size = max(size, info.Size())
		}
	}
	return size
}

// churn publishes 3 disks that share half of their bytes, deletes the first, and collects its garbage.
func (r *rollback) churn() {
	var first string
	for i := range 3 {
		r.serial++
		disk := make([]byte, 4<<20)
		_, _ = io.ReadFull(disks.Stream(uint64(r.serial)), disk)
		_, _ = io.ReadFull(disks.Stream(uint64(r.serial)-uint64(i)), disk[:len(disk)/2])
		file, version := filepath.Join(r.dir, "disk.raw"), fmt.Sprint("g/i/1.0.", r.serial)
		check(r.t, os.WriteFile(file, disk, 0o600))
		r.run("publish", file, version)
		r.live[version] = disk
		if i == 0 {
			first = version
		}
	}
	r.run("version", "delete", first, "--yes")
	delete(r.live, first)

	before := r.glob("store/objects/*/*/p/*/*")
	r.run("operator", "gc", "--region", region, "--purge")
	r.eventually("a pack to be deleted", func() bool {
		now := r.glob("store/objects/*/*/p/*/*")
		gone := slices.ContainsFunc(before, func(pack string) bool { return !slices.Contains(now, pack) })
		return gone && len(r.glob("store/objects/*/*/g/*/*")) == 0
	})
}

// publishModels adds enough segments to fill a large one.
func (r *rollback) publishModels() (names []string) {
	for range 6 {
		r.serial++
		version := v1.Version{Gallery: "g", Image: "i", Name: fmt.Sprint("0.0.", r.serial)}
		check(r.t, r.PublishModel(r.t.Context(), region, version, servetest.NewModel(r.serial, modelChunks)))
		names = append(names, "g/i/"+version.Name)
	}
	return names
}

func (r *rollback) checkNode() {
	r.t.Helper()
	r.run("verify", "--region", region)
	for version, disk := range r.live {
		if r.run("pull", version, "-o", "-") != string(disk) {
			r.t.Errorf("%s has other bytes than were published", version)
		}
	}
}

// checkRescue waits until the catalog has the newest version, and reads all versions with the release.
func (r *rollback) checkRescue() {
	r.t.Helper()
	store := filepath.Join(r.dir, region, "store")
	r.eventually("the catalog", func() bool {
		list, _ := exec.Command(r.released, "rescue", "list", "--store", store).Output()
		return bytes.Contains(list, fmt.Append(nil, "1.0.", r.serial))
	})
	for version, disk := range r.live {
		if r.output(exec.Command(r.released, "rescue", "pull", version, "--store", store, "-o", "-")) != string(disk) {
			r.t.Errorf("the release rescues other bytes than were published as %s", version)
		}
	}
}
