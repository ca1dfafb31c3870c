package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/testing/harness/disks"
)

// One region has the image, and the others replicate it.
const origin = "origin"

var targets = []string{"r1", "r2", "r3", "r4"}

// In the churn scenario, victim is killed when it has received the fraction killAt of the image. late becomes a target
// when the first region has received joinAt.
const (
	victim, late   = "r2", "r4"
	killAt, joinAt = 0.3, 0.5
)

// timeoutFactor is the timeout of a scenario, as a multiple of the transfer time on one link. One minute is added.
const timeoutFactor = 20

// scenarioRun is one scenario, in which a new image is replicated from the origin to some regions.
type scenarioRun struct {
	Name   string             `json:"name"`
	Copy   int64              `json:"imageBytes"`
	Asked  map[string]float64 `json:"asked"` // seconds from the beginning at which a region became a target
	Done   map[string]float64 `json:"done"`  // seconds from the beginning at which a region completed
	Events []string           `json:"events,omitempty"`
	Links  []link             `json:"links"`
	Step   float64            `json:"sampleSeconds"`

	Restart float64 `json:"restart,omitempty"` // when the killed region was started again

	began   time.Time
	version string
}

// sent returns the bytes that a region sent before the killed region was restarted, or in total if none was.
func (s *scenarioRun) sent(region int) int64 {
	steps := s.Links[region].Sent
	if s.Restart > 0 {
		steps = steps[:min(len(steps), int(s.Restart/s.Step))]
	}
	return total(steps)
}

// took returns how long a region's replication took, in seconds.
func (s *scenarioRun) took(region string) float64 { return s.Done[region] - s.Asked[region] }

func (s *scenarioRun) event(format string, args ...any) {
	text := fmt.Sprintf("%5.1f s: ", time.Since(s.began).Seconds()) + fmt.Sprintf(format, args...)
	fmt.Println("   " + text)
	s.Events = append(s.Events, text)
}

func (b *bench) scenarios(ctx context.Context, only string) ([]*scenarioRun, error) {
	all := []struct {
		name string
		run  func(context.Context, *scenarioRun) error
	}{{"single", b.single}, {"fanout", b.fanout}, {"churn", b.churn}}
	var done []*scenarioRun
	for i, one := range all {
		if i > 0 && !slices.Contains(strings.Split(only, ","), one.name) {
			continue
		}
		s := &scenarioRun{Name: one.name, Asked: map[string]float64{}, Done: map[string]float64{}}
		if err := b.runScenario(ctx, i+1, s, one.run); err != nil {
			return nil, fmt.Errorf("%s: %w", one.name, err)
		}
		done = append(done, s)
	}
	return done, nil
}

// runScenario publishes a new image in the origin and samples the links while run executes.
func (b *bench) runScenario(ctx context.Context, number int, s *scenarioRun, run func(context.Context, *scenarioRun) error) error {
	s.Copy = int64(b.MiB) << 20
	ideal := time.Duration(float64(s.Copy) * 8 / float64(b.RateMbit) / 1e6 * float64(time.Second))
	ctx, cancel := context.WithTimeout(ctx, timeoutFactor*ideal+time.Minute)
	defer cancel()
	file := filepath.Join(b.dir, "disk.raw")
	if err := disks.Random(file, s.Copy, b.Seed+uint64(number)); err != nil {
		return err
	}
	s.version = fmt.Sprintf("fanout/disk/1.0.%d", number)
	if _, err := b.c.Run(ctx, io.Discard, origin, "publish", file, s.version, "--base", "", "--wait", "local"); err != nil {
		return err
	}
	fmt.Printf("== %s (the bytes need %.1f s on a line)\n", s.Name, ideal.Seconds())
	watch, err := b.watch(ctx, 250*time.Millisecond)
	if err != nil {
		return err
	}
	s.began = time.Now()
	err = run(ctx, s)
	links, broken := watch.end()
	if err != nil {
		return err
	}
	s.Links, s.Step = links, watch.every.Seconds()
	if broken != nil {
		return broken
	}
	_, err = b.c.Run(ctx, io.Discard, origin, "version", "delete", s.version)
	return err
}

// target adds regions to the targets of the scenario's version.
func (b *bench) target(ctx context.Context, s *scenarioRun, regions ...string) error {
	for _, r := range regions {
		s.Asked[r] = time.Since(s.began).Seconds()
	}
	all := []string{origin}
	for _, r := range targets {
		if _, ok := s.Asked[r]; ok {
			all = append(all, r)
		}
	}
	_, err := b.c.Run(ctx, io.Discard, origin, "version", "update", s.version, "--regions", strings.Join(all, ","))
	return err
}

// wait waits for regions to complete and records the times.
func (b *bench) wait(ctx context.Context, s *scenarioRun, each func(v1.VersionStatus) error, regions ...string) error {
	done, err := b.c.Completed(ctx, origin, s.version, regions, each)
	for _, r := range slices.SortedFunc(maps.Keys(done), func(a, b string) int { return done[a].Compare(done[b]) }) {
		if _, known := s.Done[r]; !known && r != origin {
			s.Done[r] = done[r].Sub(s.began).Seconds()
			s.Events = append(s.Events, fmt.Sprintf("%5.1f s: %s is Completed", s.Done[r], r))
			fmt.Println("   " + s.Events[len(s.Events)-1])
		}
	}
	return err
}

// single is the baseline: replication to one region.
func (b *bench) single(ctx context.Context, s *scenarioRun) error {
	if err := b.target(ctx, s, targets[0]); err != nil {
		return err
	}
	return b.wait(ctx, s, nil, targets[0])
}

// fanout replicates to four regions at once.
func (b *bench) fanout(ctx context.Context, s *scenarioRun) error {
	if err := b.target(ctx, s, targets...); err != nil {
		return err
	}
	return b.wait(ctx, s, nil, targets...)
}

// churn replicates to three regions, kills one of them and adds a fourth later. The killed region is restarted when the
// others have completed.
func (b *bench) churn(ctx context.Context, s *scenarioRun) error {
	start, err := b.received()
	if err != nil {
		return err
	}
	if err := b.target(ctx, s, "r1", victim, "r3"); err != nil {
		return err
	}
	killed, joined := false, false
	each := func(v1.VersionStatus) error {
		now, err := b.received()
		if err != nil {
			return err
		}
		part := func(r string) float64 { return float64(now[r]-start[r]) / float64(s.Copy) }
		if !killed && part(victim) >= killAt {
			killed = true
			s.event("kill -9 of %s, which has received %.0f %% of a copy", victim, 100*part(victim))
			return b.c.Node(victim).Kill()
		}
		if killed && !joined && part("r1") >= joinAt {
			joined = true
			s.event("%s becomes a target; r1 has received %.0f %% of a copy", late, 100*part("r1"))
			return b.target(ctx, s, late)
		}
		return nil
	}
	if err := b.wait(ctx, s, each, "r1", "r3"); err != nil {
		return err
	}
	if !joined {
		return fmt.Errorf("the copies were done before %s was killed (%v) and %s joined; take a larger image", victim, killed, late)
	}
	if err := b.wait(ctx, s, nil, late); err != nil {
		return err
	}
	s.event("%s is started again", victim)
	s.Restart = time.Since(s.began).Seconds()
	if err := b.c.Start(ctx, victim); err != nil {
		return err
	}
	return b.wait(ctx, s, nil, victim)
}

// received returns the bytes that each region has received since the network was created.
func (b *bench) received() (map[string]int64, error) {
	all := map[string]int64{}
	for _, r := range append([]string{origin}, targets...) {
		t, err := b.c.Lab.Counters(r)
		if err != nil {
			return nil, err
		}
		all[r] = t.Received
	}
	return all, nil
}
