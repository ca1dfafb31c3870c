package agent

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"loggia/agent/driver"
	v1 "loggia/api/v1"
	"loggia/internal/hostfs"
)

// Identify proves the host's credential, with the addresses and CAs that earlier runs have learned.
func Identify(ctx context.Context, o Options) (v1.Identity, error) {
	(&agent{Options: o}).loadConnection()
	return o.Client.Me(ctx)
}

// CheckPlatform takes the steps that precede an installation, for a sample release. It creates only directories.
func CheckPlatform(ctx context.Context, state string, image Image) error {
	work := image.WorkDir(state)
	staging := cmp.Or(image.Driver.Staging().Dir, work)
	if err := cmp.Or(os.MkdirAll(work, 0o700), os.MkdirAll(staging, 0o755)); err != nil {
		return err
	}
	if features, err := hostfs.Probe(staging); err == nil && !features.Seeks {
		return fmt.Errorf("%s: the file system does not support seeks, which downloads need; use another directory, "+
			"or give an rclone mount `--vfs-cache-mode writes`", staging)
	}

	disk, err := os.CreateTemp(staging, ".check-")
	if err != nil {
		return err
	}
	disk.Close()
	defer os.Remove(disk.Name())

	object, err := image.Driver.Plan(ctx, driver.Release{
		Gallery:      image.Gallery,
		Image:        "sample",
		Version:      "0.0.0",
		Published:    time.Now(),
		OSType:       "Linux",
		Architecture: "x64",
		Disks:        []driver.Disk{{LUN: -1, Path: disk.Name()}},
	})
	if err != nil {
		return err
	}

	if finder, ok := image.Driver.(driver.Finder); ok {
		_, err = finder.Find(ctx, nil)
	} else {
		_, err = image.Driver.Inspect(ctx, object)
	}
	return err
}
