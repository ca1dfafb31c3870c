package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"loggia/testing/bench/measure"
)

const (
	// debugAddress is where each node serves its profiles, within its own network namespace.
	debugAddress = "127.0.0.1:6060"
	// sampleFor is how long a node is profiled. pprof needs the duration in advance, so it is longer than any job.
	sampleFor = 20 * time.Second
	// idleBelow is the CPU time below which a process counts as idle during a job.
	idleBelow = 100 * time.Millisecond
)

// profile runs each job once with Loggia. It saves the profiles of the command and the nodes, and prints their largest
// entries.
func (b *bench) profile(ctx context.Context) (err error) {
	s, err := b.site(ctx, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	t := allTools[slices.IndexFunc(allTools, func(t tool) bool { return t.Name == loggia })]
	t.steps = maps.Clone(t.steps)
	for step := range t.steps {
		t.steps[step] += ` --profile "$PROFILES"`
	}
	if err := s.fresh(ctx, t); err != nil {
		return err
	}
	for _, j := range b.jobs {
		dir := filepath.Join(b.Out, "profiles-"+b.Store, j.Name)
		cost, err := s.sampled(ctx, t, j, dir)
		if err == nil {
			err = printProfiles(ctx, j, cost, dir)
		}
		if err != nil {
			return fmt.Errorf("%s: %w", j.Name, err)
		}
	}
	return nil
}

// sampled runs a job, and leaves a folder of profiles for the command and each node in dir.
func (s *site) sampled(ctx context.Context, t tool, j job, dir string) (cost measure.Cost, err error) {
	cmd, err := s.ready(ctx, t, j)
	if err != nil {
		return cost, err
	}
	cmd.Env = append(cmd.Env, "PROFILES="+filepath.Join(dir, "command"))
	work, during := errgroup.WithContext(ctx)
	ended := make(chan struct{})
	for _, region := range []string{regionA, regionB} {
		fetch := func(path, name string) error {
			return s.fetchProfile(during, region, path, filepath.Join(dir, "node-"+region, name+".prof"))
		}
		window := fmt.Sprintf("?seconds=%.0f", sampleFor.Seconds())
		work.Go(func() error { return fetch("profile"+window, "cpu") })
		work.Go(func() error { return fetch("block"+window, "block") })
		work.Go(func() error { <-ended; return fetch("heap", "heap") })
	}
	work.Go(func() (err error) {
		defer close(ended)
		cost, err = s.probe(t).Run(during, cmd)
		return err
	})
	if err := work.Wait(); err != nil {
		return cost, err
	}
	if cost.Wall > sampleFor {
		fmt.Printf("\n%s: only its first %s are in the profiles of the nodes\n", j.Name, sampleFor)
	}
	if j.step != publish && j.step != replicate {
		_, err = s.compare(ctx, t, s.b.image(j.image), 0)
	}
	return cost, err
}

// fetchProfile saves a path below /debug/pprof/ of a region's node to a file.
func (s *site) fetchProfile(ctx context.Context, region, path, file string) error {
	way := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		return s.c.Lab.Dial(ctx, region, network, address)
	}}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+debugAddress+"/debug/pprof/"+path, nil)
	if err != nil {
		return err
	}
	resp, err := way.RoundTrip(req)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(resp.Body)
	if err := errors.Join(err, resp.Body.Close(), os.MkdirAll(filepath.Dir(file), 0o755)); err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("%s of node %s: %s: %s", path, region, resp.Status, body)
	}
	return os.WriteFile(file, body, 0o644)
}

// printProfiles prints the cost of each process that was active in a job, with a breakdown for Loggia's processes.
func printProfiles(ctx context.Context, j job, cost measure.Cost, dir string) error {
	fmt.Printf("\n%s: %.2f s, %.2f s of a processor\n", j.Name, cost.Wall.Seconds(), cost.AllCPU().Seconds())
	all := maps.Clone(cost.Servers)
	all["command"] = measure.ServerCost{CPU: cost.CPU, RSS: cost.RSS}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if all[name].CPU < idleBelow {
			continue
		}
		fmt.Printf("  %s: %.2f s, peak %s MiB\n", name, all[name].CPU.Seconds(), measure.MiB(all[name].RSS))
		if name == "s3-"+regionA || name == "s3-"+regionB {
			continue
		}
		if err := measure.PrintProfiles(ctx, os.Stdout, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}
