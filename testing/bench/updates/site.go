package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"loggia/testing/bench/measure"
	"loggia/testing/harness/clusterlab"
	"loggia/testing/harness/disks"
)

// The regions, and the network namespace of the client.
const (
	source  = "source"
	replica = "replica" // gets the update by replication
	offline = "offline" // gets the update as a bundle
	client  = "client"
)

var regions = []string{source, replica, offline}

const (
	image      = "updates/disk"
	oldNumber  = "1.0.2"
	newNumber  = "1.0.3"
	oldVersion = image + "/" + oldNumber
	newVersion = image + "/" + newNumber
)

// earlierNumbers are the versions before the old one, which only the agent installs. Each differs from it by 6 KB.
var earlierNumbers = []string{"1.0.0", "1.0.1"}

// site is a cluster with the versions of one update, and the files of a client.
type site struct {
	options
	update  update
	dir     string
	cluster *clusterlab.Cluster
}

// withSite calls fn with a new site, and removes the site afterwards.
func withSite(ctx context.Context, o options, u update, fn func(*site) error) (err error) {
	s := &site{options: o, update: u}
	if s.dir, err = os.MkdirTemp("", "loggia-updates-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(s.dir)) }()
	s.cluster, err = clusterlab.New(ctx, clusterlab.Options{Loggia: o.loggia, Dir: s.path("cluster"), LogLevel: "warn",
		Regions: regions, Extra: []string{client}, Networks: true, S3: o.s3})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.cluster.Close()) }()
	return fn(s)
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// disk is the file that is published. It ends as the new disk.
func (s *site) disk() string { return s.path("disk.raw") }

func (s *site) output() string { return s.path("output.raw") }

func (s *site) selected(name string) bool { return slices.Contains(namesOf(s.jobs), name) }

// publishOld publishes the versions before the update, and leaves the new disk in its file.
func (s *site) publishOld(ctx context.Context, found *results) (err error) {
	if err := s.update.writeOld(ctx, s.disk()); err != nil {
		return err
	}
	if s.selected(jobAgent) {
		for i, number := range earlierNumbers {
			publish := func() error { return s.run(ctx, "publish", s.disk(), image+"/"+number) }
			if err := withChange(s.disk(), i+1, publish); err != nil {
				return err
			}
		}
	}
	holders := source
	if s.selected(jobReplicate) || s.selected(jobEstimate) {
		holders += "," + replica
	}
	if s.selected(jobImport) {
		holders += "," + offline
	}
	if err := s.run(ctx, "publish", s.disk(), oldVersion, "--regions", holders, "--wait", "all"); err != nil {
		return err
	}
	stored, storedErr := s.cluster.Usage(ctx, source)
	found.Stored = stored.Bytes
	found.Data, err = measure.Allocated(s.disk())
	return errors.Join(storedErr, err, s.update.apply(ctx, s.disk()))
}

// seed returns a file with the old disk, as an earlier pull has left it.
func (s *site) seed(ctx context.Context) (string, error) {
	file := s.path("seed.raw")
	if _, err := os.Stat(file); err == nil {
		return file, nil
	}
	return file, s.run(ctx, "pull", oldVersion, "-o", file)
}

// checkOutput compares the output with the new disk, and removes it.
func (s *site) checkOutput() error {
	return errors.Join(disks.Equal(s.disk(), s.output()), os.Remove(s.output()))
}

// run runs a loggia command on the client, against the node of the source region.
func (s *site) run(ctx context.Context, args ...string) error {
	return runCommand(s.cluster.CLI(ctx, client, args...))
}

func runCommand(cmd *exec.Cmd) error {
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, out[max(0, len(out)-2000):])
	}
	return nil
}
