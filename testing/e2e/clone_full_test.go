//go:build full

package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"loggia/testing/harness/disks"
	"loggia/testing/harness/loopfs"
)

// TestSharedBlocks has pull and the agent keep two versions on XFS and btrfs, in little more than the space of one.
func TestSharedBlocks(t *testing.T) {
	t.Parallel()
	const size = 64 * mib
	c, dir := startDev(t, "a"), t.TempDir()
	first, second := filepath.Join(dir, "first"), filepath.Join(dir, "second")
	if err := errors.Join(disks.Random(first, size, 1), disks.Random(second, size, 1),
		disks.Overwrite(second, disks.Extent{Offset: 9*mib + 1, Length: 4 * mib}, 2)); err != nil {
		t.Fatal(err)
	}
	c.ok(t, "publish", first, "g/i/1.0.0")
	c.ok(t, "publish", second, "g/i/2.0.0")
	c.fails(t, 2, []string{"standard output"}, "pull", "g/i/1.0.0", "-o", "-", "--json")
	for _, kind := range []string{"xfs", "btrfs"} {
		t.Run(kind, func(t *testing.T) {
			fs, err := loopfs.New(t.TempDir(), kind, 1<<30)
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = fs.Unmount() })
			wantLittleSpace := func(what string, fn func()) {
				t.Helper()
				before, err := fs.Used()
				fn()
				after, errAfter := fs.Used()
				if err = errors.Join(err, errAfter); err != nil || after-before > size/10 {
					t.Errorf("%s took %d bytes; %v", what, after-before, err)
				}
			}

			seed, out := duplicate(t, first, filepath.Join(fs.Dir, "seed")), filepath.Join(fs.Dir, "out")
			wantLittleSpace("a pull", func() {
				r := c.run(t, "pull", "g/i/2.0.0", "--seed", seed, "-o", out, "--json")
				var got struct{ Shared int64 }
				if json.Unmarshal([]byte(r.out), &got) != nil || got.Shared < size*9/10 || !strings.Contains(r.err, "shared with the seed") {
					t.Errorf("pull printed %q and %q", r.out, r.err)
				}
			})
			same(t, out, second)

			host := c.ok(t, "host", "add", kind, "--scope", "g")
			configure := func(format string) (config, images string) {
				c.ok(t, "channel", "set", "g/i/stable", "1.0.0")
				images = filepath.Join(fs.Dir, format)
				config = writeIn(t, t.TempDir(), "host.yaml", host+fmt.Sprintf(
					"\nstate: state\nimages: [{follow: g/i/stable, directory: {path: %s, format: %s}}]\n", images, format))
				c.ok(t, "agent", "--config", config, "--once")
				c.ok(t, "channel", "set", "g/i/stable", "2.0.0")
				return config, images
			}
			for _, format := range []string{"qcow2", "vhd", "vhd-dynamic"} {
				config, images := configure(format)
				wantLittleSpace("a second version as "+format, func() { c.ok(t, "agent", "--config", config, "--once") })
				for _, version := range []string{"1.0.0", "2.0.0"} {
					c.ok(t, "verify", filepath.Join(images, "i-"+version+"."+strings.TrimSuffix(format, "-dynamic")), "g/i/"+version)
				}
			}

			// After a full disk, the agent continues with less free space than a full copy needs.
			config, images := configure("raw")
			filler, err := os.Create(filepath.Join(fs.Dir, "filler"))
			if err != nil {
				t.Fatal(err)
			}
			defer filler.Close()
			var filled int64
			for syscall.Fallocate(int(filler.Fd()), 0, filled, mib) == nil {
				filled += mib
			}
			if err := filler.Truncate(filled - mib); err != nil {
				t.Fatal(err)
			}
			agent := start(t, filepath.Join(t.TempDir(), "log"), "agent", "--config", config)
			agent.awaitOutput(t, "no space left")
			if err := errors.Join(filler.Truncate(filled-size/2), filler.Sync()); err != nil {
				t.Fatal(err)
			}
			awaitFiles(t, images, "i-1.0.0.raw i-2.0.0.raw i-stable.raw>i-2.0.0.raw")
			same(t, filepath.Join(images, "i-stable.raw"), second)
			if log := loadText(t, agent.log); !strings.Contains(log, `shared="5`) {
				t.Errorf("want more than 50 MiB shared:\n%s", log)
			}
		})
	}
}
