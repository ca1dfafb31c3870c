package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"loggia/testing/bench/measure"
)

// measurement is a shell command whose samples are stored under a name.
type measurement struct {
	name    string
	runs    int // 1 if the command repeats its jobs itself
	command string
}

var measurements = []measurement{
	{"copies", 1, bench("peers", "-reps 4 -tools loggia,zstd-pipe,mc -jobs replicate-v2,pull-v1,pull-v2-with-v1")},
	// The upgrade has its own cluster, because it would find its new packages in the rebuild.
	{"upgrade", 1, bench("peers", "-reps 4 -tools loggia,zstd-pipe -jobs replicate-v2b")},
	{"long-links", 1, bench("links", "-links long,lossy")},
	{"short-links", 1, bench("links", "-links cloud,near -mib 512")},
	{"deltas", 3, bench("delta", "-rows upgrade,gain,bundle-upgrade")},
	{"shapes", 3, bench("shapes", "-rows shapes,uploads")},
	{"feeds", 1, bench("feeds", "-pulls 8")},
	{"boot", 1, bench("boot", "-kvm=false")},
	{"hosts", 3, bench("fleet", "-agents 10000 -real 0 -ramp 45s -idle 80s -watch 30s")},
	{"memory", 3, bench("memory", "-rows cores,concurrent -data 512 -mb 700")},
	{"versions", 3, bench("many", "-versions 10000")},
	{"crowds", 3, bench("crowd", `-nginx= -rows "^(feeds|pulls|agents|cache|stores)"`)},

	// These are too long to repeat.
	{"updates", 1, bench("updates", "-updates debian")},
	{"updates-small", 1, bench("updates", "-updates small -jobs "+publishedUpdateJobs)},
	{"full-disk", 1, bench("memory", "-rows full")},
	{"large", 1, bench("large", "-cap 1024 -readable 50 -sizes 50,500,5000 -disks 1000 -rows uploads,replicate,rebuild,real,nbd,new-node,gc,scrub,repair")},
	{"aged", 1, bench("aging", "-mib 240 -modes rebuilt -builds 100")},
	{"aged-year", 1, bench("aging", "-mib 48 -builds 365")},
}

const publishedUpdateJobs = "replicate,diff,bundle-import,seeded-pull,current-pull,casync,rsync,agent,nbdcopy,feed,feed-known"

func bench(name, flags string) string {
	return fmt.Sprintf("make bench NAME=%s ARGS='%s'", name, flags)
}

// measureAll stores the results of each measurement as soon as it ends.
func measureAll(names []string) error {
	var known []string
	for _, m := range measurements {
		known = append(known, m.name)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return fmt.Errorf("no measurement %q; choose from %s", name, strings.Join(known, ", "))
		}
	}
	commit, err := productCommit(".")
	if err != nil {
		return err
	}

	for _, m := range measurements {
		if len(names) > 0 && !slices.Contains(names, m.name) {
			continue
		}
		r, err := m.measure()
		if err != nil {
			return fmt.Errorf("%s: %w; its stored results are unchanged", m.name, err)
		}
		r.Commit = commit
		if err := r.save(resultsPath(m.name)); err != nil {
			return err
		}
	}
	return nil
}

// productFiles are Git's patterns for the code that the benchmarks measure.
var productFiles = []string{"--", "*.go", "*.s", "go.mod", ":!*_test.go", ":!testing", ":!scripts"}

// productCommit returns the last commit that changed the product, so that a commit of tests or results leaves it the same.
func productCommit(repository string) (string, error) {
	git := func(args ...string) (string, error) {
		out, err := exec.Command("git", slices.Concat([]string{"-C", repository}, args, productFiles)...).CombinedOutput()
		if err != nil {
			return "", fmt.Errorf("git %s: %w: %s", args[0], err, out)
		}
		return strings.TrimSpace(string(out)), nil
	}
	changes, err := git("status", "--short")
	if err != nil {
		return "", err
	}
	if changes != "" {
		return "", fmt.Errorf("results must name the code that they measured; commit these changes first:\n%s", changes)
	}
	return git("log", "-1", "--abbrev=8", "--format=%h")
}

func (m measurement) measure() (*results, error) {
	dir, err := os.MkdirTemp("", "loggia-figures-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	r := &results{Command: m.command, Date: time.Now().Format(time.DateOnly), Machine: measure.ThisMachine(), Samples: map[string]series{}}
	for i := range m.runs {
		fmt.Printf("=== %s, run %d of %d: %s\n", m.name, i+1, m.runs, m.command)
		if err := m.runOnce(r, filepath.Join(dir, fmt.Sprint(i))); err != nil {
			return nil, err
		}
	}
	if len(r.Samples) == 0 {
		return nil, errors.New("the command recorded no samples")
	}
	return r, nil
}

// runOnce keeps a run that has failed a check, because dropping such runs would publish only the good ones.
func (m measurement) runOnce(into *results, samplesFile string) error {
	cmd := exec.Command("bash", "-c", m.command)
	cmd.Env = append(os.Environ(), measure.SamplesVariable+"="+samplesFile)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	runErr := cmd.Run()

	samples, err := readSamples(samplesFile)
	if err != nil {
		return err
	}
	failedBefore := len(into.FailedChecks)
	for _, s := range samples {
		into.add(s)
	}
	if len(into.FailedChecks) > failedBefore {
		return nil
	}
	return runErr
}
