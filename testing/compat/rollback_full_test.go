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
	"loggia/internal/backoff"
	"loggia/internal/feature"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
	"loggia/transfer/index"
	"loggia/transfer/serve/servetest"
)

const (
	flatIndexRelease = "2ed26e89" // 0.9.0, the last release without a lookup table
	flatIndexVersion = "17"
	region           = "a"
	// modelChunks give a segment of over 8 MiB, which that release does not merge.
	modelChunks = 200 << 10
)

// rollback is one node whose binary changes between the release and this build.
type rollback struct {
	*clusterlab.Cluster
	t                 *testing.T
	dir               string
	released, current string
	live              map[string][]byte // the disks with real bytes, by version
	serial            uint32
}

// The release reads what this build has published, merged and collected: as a node while the cluster version is held,
// with this build's data directory and cache, and with loggia rescue at any time.
func TestReleaseReadsWhatThisBuildWrites(t *testing.T) {
	t.Setenv("LOGGIA_SERVER_HOLD_VERSION", flatIndexVersion)
	r := startRelease(t)
	r.churn()

	r.switchTo(r.current)
	models := r.publishModels()
	r.eventually("a lookup table", func() bool { return len(r.glob("node/cache/*/*/*/runs/*")) > 0 })
	if size := r.largestSegment(); size > index.DefaultSegment {
		t.Errorf("a segment has %d bytes, which a collection of the release would split", size)
	}
	for _, model := range models[1:] { // the release needs a minute to collect all of them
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
		return r.Get(t.Context(), region, "/v1/status", &status) == nil && status.ClusterVersion >= feature.LargeIndexes
	})
	r.publishModels()
	r.churn()
	if size := r.largestSegment(); size <= index.DefaultSegment {
		t.Errorf("the largest segment has only %d bytes", size)
	}
	r.checkNode()
	r.checkRescue()
}

func startRelease(t *testing.T) *rollback {
	r := &rollback{t: t, dir: t.TempDir(), live: map[string][]byte{}}
	source := exec.Command("../../scripts/release-source.sh")
	source.Env = append(os.Environ(), "LOGGIA_RELEASE="+flatIndexRelease)
	r.released = r.build("released", strings.TrimSpace(r.output(source)))
	r.current = r.build("current", "../..")

	check(t, os.Symlink(r.released, r.binary()))
	var err error
	r.Cluster, err = clusterlab.New(t.Context(), clusterlab.Options{Loggia: r.binary(), Dir: r.dir, Regions: []string{region},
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

func (r *rollback) switchTo(binary string) {
	check(r.t, r.Node(region).Stop())
	check(r.t, os.Remove(r.binary()))
	check(r.t, os.Symlink(binary, r.binary()))
	check(r.t, r.Start(r.t.Context(), region))
	check(r.t, r.WaitReady(r.t.Context(), region))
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
