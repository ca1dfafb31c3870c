//go:build hosts

package hosts

import (
	"context"
	"encoding/base64"
	"flag"
	"fmt"
	"hash/fnv"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
)

const (
	region      = "a"
	diskSize    = 1 << 20
	waitTimeout = 5 * time.Minute
)

var binary = flag.String("loggia", "", "absolute path of the loggia binary")

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run returns the standard output of a program. If env is not nil, it is the whole environment.
func run(t *testing.T, env []string, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout) // also used in cleanups
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env, cmd.Stderr = env, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s%s", program, strings.Join(args, " "), err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

func eventually(t *testing.T, check func() error) {
	t.Helper()
	deadline := time.Now().Add(waitTimeout)
	for err := check(); err != nil; err = check() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(250 * time.Millisecond)
	}
}

// wantSameDisk fails unless a file in the given format has the guest bytes of a raw file.
func wantSameDisk(t *testing.T, file, format, raw string) {
	t.Helper()
	run(t, nil, "qemu-img", "compare", "-U", "-f", format, "-F", "raw", file, raw)
}

// cluster is one node with the gallery g.
type cluster struct {
	*clusterlab.Cluster
	dir string
}

func startCluster(t *testing.T) *cluster {
	if *binary == "" {
		t.Fatal("-loggia is not set: use make test-hosts")
	}
	dir := t.TempDir()
	keyFile := filepath.Join(dir, "encryption.key")
	must(t, os.WriteFile(keyFile, []byte(base64.StdEncoding.EncodeToString(make([]byte, 32))), 0o600))
	lab, err := clusterlab.New(t.Context(), clusterlab.Options{Loggia: *binary, Dir: dir, Regions: []string{region},
		Config: "encryption: {key_file: " + keyFile + "}\n"})
	must(t, err)
	t.Cleanup(func() { _ = lab.Close() })
	c := &cluster{lab, dir}
	c.loggia(t, "gallery", "create", "g")
	return c
}

func (c *cluster) loggia(t *testing.T, args ...string) string {
	t.Helper()
	out, err := c.Run(t.Context(), nil, region, args...)
	must(t, err)
	return out
}

// disk returns a raw file that shares no data with that of any other image or version.
func (c *cluster) disk(t *testing.T, image, version string) string {
	t.Helper()
	file := filepath.Join(c.dir, fmt.Sprintf("%s-%s.raw", image, version))
	if _, err := os.Stat(file); err != nil {
		seed := fnv.New64()
		seed.Write([]byte(filepath.Base(file)))
		must(t, disks.Random(file, diskSize, seed.Sum64()))
	}
	return file
}

// release publishes a version and moves the channel stable to it.
func (c *cluster) release(t *testing.T, image, version string, publishFlags ...string) {
	t.Helper()
	c.loggia(t, append([]string{"publish", c.disk(t, image, version), "g/" + image + "/" + version}, publishFlags...)...)
	c.loggia(t, "channel", "set", "g/"+image+"/stable", version)
}

// servedBytes grows whenever a client downloads image data.
func (c *cluster) servedBytes(t *testing.T) (sum float64) {
	t.Helper()
	for _, name := range []string{"loggia_replica_read_bytes_total", "loggia_read_cache_hit_bytes_total"} {
		value, err := c.Metric(t.Context(), region, name)
		if err != nil && !strings.Contains(err.Error(), "has no metric") { // a series appears with its first byte
			t.Fatal(err)
		}
		sum += value
	}
	return sum
}
