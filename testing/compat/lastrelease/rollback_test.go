//go:build compare

package lastrelease

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
	"loggia/internal/backoff"
)

// The nodes go to this build, back to the release and forward again, while a client publishes and pulls without a pause.
func TestRollingUpgradeAndRollbackUnderLoad(t *testing.T) {
	t.Setenv("LOGGIA_SERVER_HOLD_VERSION", fmt.Sprint(command.FloorVersion))
	u := startRelease(t)
	u.publish(*released, "west", "all")

	for _, binary := range []string{*current, *released} {
		u.rollUnderLoad(binary)
		if version := u.clusterVersion(); version != command.FloorVersion {
			t.Fatalf("a held cluster has version %d", version)
		}
		u.checkStores(binary)
	}

	check(t, os.Unsetenv("LOGGIA_SERVER_HOLD_VERSION"))
	u.rollUnderLoad(*current)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	for u.clusterVersion() != command.CurrentVersion {
		check(t, backoff.Sleep(ctx, time.Second))
	}
	u.checkStores(*current)
	t.Logf("%d versions", len(u.disks))
}

// rollUnderLoad restarts each node with a binary. The release's CLI uses the next node meanwhile, and none of its commands may fail.
func (u *upgrade) rollUnderLoad(binary string) {
	u.install(binary)
	for i, region := range regions {
		restarted, loadErr := make(chan struct{}), make(chan error, 1)
		go func() { loadErr <- u.load(regions[(i+1)%len(regions)], restarted) }()
		func() {
			defer close(restarted)
			check(u.t, u.Node(region).Stop())
			u.start(region)
		}()
		check(u.t, <-loadErr)
	}
}

// load publishes and pulls new versions. Its last one begins after done is closed.
func (u *upgrade) load(region string, done <-chan struct{}) error {
	for last := false; !last; {
		select {
		case <-done:
			last = true
		default:
		}
		serial := len(u.disks) + 1
		disk, file, version := newDisk(serial), filepath.Join(u.dir, "load.raw"), fmt.Sprint("g/i/1.0.", serial)
		if err := os.WriteFile(file, disk, 0o600); err != nil {
			return err
		}
		publish := u.command(*released, region, "publish "+file+" "+version+" --regions "+strings.Join(regions, ",")+" --wait 2")
		if out, err := publish.CombinedOutput(); err != nil {
			return fmt.Errorf("publish %s in %s: %w\n%s", version, region, err, out)
		}
		u.disks[version] = string(disk)

		var stderr bytes.Buffer
		pull := u.command(*released, region, "pull "+version+" -o -")
		pull.Stderr = &stderr
		if got, err := pull.Output(); err != nil || !bytes.Equal(got, disk) {
			return fmt.Errorf("pull %s in %s: %d bytes, %v\n%s", version, region, len(got), err, &stderr)
		}
	}
	return nil
}

func (u *upgrade) clusterVersion() uint32 {
	var status v1.Status
	check(u.t, u.Get(u.t.Context(), regions[0], "/v1/status", &status))
	return status.ClusterVersion
}

// checkStores waits for all replicas, verifies each store, and pulls every version from one of the regions.
func (u *upgrade) checkStores(cli string) {
	n := 0
	for version, disk := range u.disks {
		n++
		region := regions[n%len(regions)]
		u.run(cli, region, "wait "+version+" --through-failures --timeout 3m --for 3")
		if u.run(cli, region, "pull "+version+" -o -") != disk {
			u.t.Errorf("%s pulls other bytes of %s in %s", cli, version, region)
		}
	}
	for _, region := range regions {
		u.run(cli, region, "verify --region "+region)
	}
}
