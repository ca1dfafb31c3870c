//go:build compare

package lastrelease

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
)

var regions = []string{"west", "east", "south"}

// upgrade is a cluster whose nodes start through a symbolic link, so each runs the binary that the link named at its start.
type upgrade struct {
	*clusterlab.Cluster
	t           *testing.T
	dir, reader string
	disks       map[string]string // the bytes of each version
}

// Both CLIs publish and pull while the nodes are upgraded one at a time. This build then restores the release's backup.
func TestRollingUpgradeAndRestore(t *testing.T) {
	u := startRelease(t)
	backup := filepath.Join(u.dir, "backup")
	u.publish(*released, "west", "all")
	u.run(*released, "west", "acl principal create reader")
	u.run(*released, "west", "acl role assign Reader reader")
	var token struct{ Secret, Token string }
	check(t, json.Unmarshal([]byte(u.run(*released, "west", "token create reader --principal reader -o json")), &token))
	u.reader = " --token " + token.Secret + token.Token
	u.run(*released, "west", "operator backup "+backup)
	backedUp := maps.Clone(u.disks)

	u.install(*current)
	for _, i := range []int{1, 0, 2} { // the leader goes second, so that it leads a newer node first
		region, other := regions[i], regions[(i+1)%3]
		check(t, u.Node(region).Stop())
		u.publish(*released, other, "2")
		u.start(region)
		u.publish(*released, region, "all")
		u.publish(*current, other, "all")
		u.checkReads(regions...)
	}
	for _, region := range regions {
		u.run(*current, region, "verify --region "+region)
	}

	for _, region := range regions {
		check(t, u.Node(region).Stop())
	}
	check(t, os.RemoveAll(filepath.Join(u.dir, "west", "node")))
	u.run(*current, "west", "operator restore "+backup+" --config "+u.ConfigFile("west"))
	u.start("west")
	u.run(*current, "west", "operator downloads resume")
	u.disks = backedUp
	u.checkReads("west")
}

func startRelease(t *testing.T) *upgrade {
	u := &upgrade{t: t, dir: t.TempDir(), disks: map[string]string{}}
	u.install(*released)
	var err error
	u.Cluster, err = clusterlab.New(t.Context(), clusterlab.Options{Loggia: u.link(), Dir: u.dir, Regions: regions})
	check(t, err)
	t.Cleanup(func() { check(t, u.Close()) })
	return u
}

func (u *upgrade) link() string { return filepath.Join(u.dir, "loggia") }

// install selects the binary of the nodes that start from now on.
func (u *upgrade) install(binary string) {
	check(u.t, os.RemoveAll(u.link()))
	check(u.t, os.Symlink(binary, u.link()))
}

func (u *upgrade) start(region string) {
	check(u.t, u.Start(u.t.Context(), region))
	check(u.t, u.WaitReady(u.t.Context(), region))
}

func (u *upgrade) command(cli, region, line string) *exec.Cmd {
	cmd := u.CLI(u.t.Context(), region, strings.Fields(line)...)
	cmd.Path = cli
	return cmd
}

func (u *upgrade) run(cli, region, line string) string {
	u.t.Helper()
	return output(u.t, u.command(cli, region, line))
}

// newDisk returns a disk with shared data, data of its own and a hole.
func newDisk(serial int) []byte {
	disk := make([]byte, 2<<20)
	_, _ = io.ReadFull(disks.Stream(0), disk[:512<<10])
	_, _ = io.ReadFull(disks.Stream(uint64(serial)), disk[512<<10:1<<20])
	return disk
}

func (u *upgrade) publish(cli, region, wait string) {
	serial := len(u.disks) + 1
	disk := newDisk(serial)
	file, version := filepath.Join(u.dir, "disk.raw"), fmt.Sprint("g/i/1.0.", serial)
	check(u.t, os.WriteFile(file, disk, 0o600))
	u.run(cli, region, "publish "+file+" "+version+" --regions west,east,south --wait "+wait)
	u.disks[version] = string(disk)
}

func (u *upgrade) checkReads(regions ...string) {
	for _, region := range regions {
		for _, cli := range []string{*released, *current} {
			for version, disk := range u.disks {
				u.run(cli, region, fmt.Sprint("wait ", version, " --through-failures --timeout 3m --for ", len(regions)))
				if u.run(cli, region, "pull "+version+" -o -"+u.reader) != disk {
					u.t.Errorf("%s pulls other bytes of %s in %s", cli, version, region)
				}
			}
			write := u.command(cli, region, "gallery create denied"+u.reader)
			if err := write.Run(); write.ProcessState.ExitCode() != 4 {
				u.t.Errorf("a reader's write with %s in %s: %v", cli, region, err)
			}
		}
	}
}
