package main

import (
	"fmt"
	"slices"
	"strings"
)

// The steps that a tool can support.
const (
	publish   = "publish"   // image -> store of a
	replicate = "replicate" // store of a -> store of b
	pull      = "pull"      // store of a -> file
	pullSeed  = "pull-seed" // pull with an older image as the seed
	pullNode  = "pull-node" // pull without direct reads
)

// job is one row of the comparison: a step with an image.
type job struct {
	Name   string
	step   string
	image  string
	number string   // of the version that Loggia publishes the image as
	needs  []string // jobs that must run first
	only   []string // tools that run this job; empty means all that support the step
	delta  bool     // skipped for tools that copy whole files
	seed   string   // the seed image
}

// nothingNew is a replication whose target already has every chunk. It measures the lease, the trees and the version
// record.
const nothingNew = "replicate-v1-again"

// allJobs lists the jobs in the order of a gallery's life cycle.
var allJobs = []job{
	{Name: "publish-v1", step: publish, image: "v1", number: "1.0.0"},
	{Name: "replicate-v1", step: replicate, image: "v1", number: "1.0.0", needs: []string{"publish-v1"}},
	{Name: "pull-v1", step: pull, image: "v1", number: "1.0.0", needs: []string{"publish-v1"}},
	{Name: "pull-v1-node", step: pullNode, image: "v1", number: "1.0.0", needs: []string{"publish-v1", "pull-v1"}},
	{Name: "publish-v2", step: publish, image: "v2", number: "2.0.0", needs: []string{"publish-v1"}, delta: true},
	{Name: "replicate-v2", step: replicate, image: "v2", number: "2.0.0", needs: []string{"replicate-v1", "publish-v2"}, delta: true},
	{Name: "pull-v2-with-v1", step: pullSeed, image: "v2", number: "2.0.0", needs: []string{"publish-v2"}, seed: "v1", delta: true},
	{Name: "publish-v2b", step: publish, image: "v2b", number: "1.1.0", needs: []string{"publish-v1"}, only: deltaTools, delta: true},
	{Name: "replicate-v2b", step: replicate, image: "v2b", number: "1.1.0", needs: []string{"replicate-v1", "publish-v2b"}, only: deltaTools, delta: true},
	{Name: "publish-v1-again", step: publish, image: "v1", number: "1.0.1", needs: []string{"publish-v1"}, only: []string{loggia}},
	{Name: nothingNew, step: replicate, image: "v1", number: "1.0.1", needs: []string{"replicate-v1", "publish-v1-again"}, only: []string{loggia}},
	{Name: "publish-rand", step: publish, image: "rand", number: "3.0.0", only: plainTools},
	{Name: "publish-solid", step: publish, image: "solid", number: "4.0.0", only: []string{loggia}},
	{Name: "publish-sparse", step: publish, image: "sparse", number: "5.0.0", only: []string{loggia}},
	{Name: "pull-solid", step: pull, image: "solid", number: "4.0.0", only: []string{loggia}, needs: []string{"publish-solid"}},
	{Name: "pull-sparse", step: pull, image: "sparse", number: "5.0.0", only: []string{loggia}, needs: []string{"publish-sparse"}},
}

// deltaTools transfer only the changes of an image, except for the pipe. plainTools show the cost of incompressible data.
var (
	deltaTools = []string{loggia, "zstd-pipe", "restic", "kopia", "desync", "desync-256K"}
	plainTools = []string{loggia, "mc", "rclone", "aws"}
)

func jobNames() []string {
	names := make([]string, len(allJobs))
	for i, j := range allJobs {
		names[i] = j.Name
	}
	return names
}

// chooseJobs returns the named jobs and their dependencies, in order.
func chooseJobs(names string) ([]job, error) {
	if names == "" {
		return allJobs, nil
	}
	want := map[string]bool{}
	for _, name := range strings.Split(names, ",") {
		if !slices.Contains(jobNames(), name) {
			return nil, fmt.Errorf("-jobs: no job %q; there are: %s", name, strings.Join(jobNames(), " "))
		}
		want[name] = true
	}
	for i := len(allJobs) - 1; i >= 0; i-- { // dependencies come earlier in the list
		if want[allJobs[i].Name] {
			for _, n := range allJobs[i].needs {
				want[n] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(allJobs), func(j job) bool { return !want[j.Name] }), nil
}
