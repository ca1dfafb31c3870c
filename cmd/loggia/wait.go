package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/internal/textinput"
)

// goal is the set of regions to wait for: the home region, a number of regions, or all.
type goal struct {
	local bool
	all   bool
	n     int
}

// parseWait parses --wait. The zero goal means that the command does not wait.
func parseWait(s string) (goal, error) {
	if s == "none" {
		return goal{}, nil
	}
	return parseGoal("--wait", s)
}

func parseGoal(flag, s string) (goal, error) {
	switch s {
	case "local":
		return goal{local: true}, nil
	case "all":
		return goal{all: true}, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 {
		return goal{}, clierr.Usagef("%s: %q: must be local, all or a number of regions", flag, s)
	}
	return goal{n: n}, nil
}

// reached reports whether the goal is met, and lists the regions that have failed.
func (g goal) reached(s v1.VersionStatus, home string) (done bool, failed []string) {
	completed := 0
	for _, r := range s.Regions {
		switch r.State {
		case "Completed":
			completed++
			if g.local && r.Region == home {
				return true, nil
			}
		case "Failed":
			failed = append(failed, r.Region)
		}
	}
	if g.all {
		return completed == len(s.Regions), failed
	}
	if g.local {
		return false, failed
	}
	return completed >= g.n, failed
}

// check refuses a number that the version's target regions can never reach.
func (g goal) check(v v1.Version) error {
	if n := len(v.TargetRegions); g.n > n {
		return clierr.Usagef("cannot wait for %d regions: %s/%s/%s targets only %d", g.n, v.Gallery, v.Image, v.Name, n)
	}
	return nil
}

func (c statusCommands) waitCommand() *cobra.Command {
	var target string
	var timeout time.Duration
	var patient bool
	cmd := &cobra.Command{Use: "wait GALLERY/IMAGE/VERSION", Short: "Wait until a version is replicated", Args: cobra.ExactArgs(1),
		Long: `Wait until a version is replicated, showing progress.

The exit code is 6 if a region has failed and all others are done. Failed regions keep retrying, and
--through-failures waits for them. Interrupting the wait does not stop replication.`}
	f := cmd.Flags()
	f.StringVar(&target, "for", "all", "local (the home region), a number of regions, or all")
	f.DurationVar(&timeout, "timeout", 0, "give up after this long (exit 6)")
	f.BoolVar(&patient, "through-failures", false, "keep waiting while failed regions retry")
	cmd.RunE = c.callWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		g, err := parseGoal("--for", target)
		if err != nil {
			return err
		}
		ctx := cmd.Context()
		if timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeoutCause(ctx, timeout, waitTimeout(timeout))
			defer cancel()
		}
		v, err := cl.Version(ctx, n[0], n[1], n[2], "")
		if err != nil {
			return err
		}
		s, err := c.wait(ctx, cl, v, g, patient)
		if err != nil {
			return err
		}
		c.warnIfWithheld(s)
		if !c.printsTables() {
			return c.print(s, table{})
		}
		return nil
	})
	return cmd
}

// errReached stops the event stream once the goal is met.
var errReached = errors.New("reached")

// wait shows progress until the version meets the goal. Unless patient is set, it fails with clierr.ErrSomeFailed once
// a region has failed and all others are done.
func (c *cli) wait(ctx context.Context, cl *client.Client, v v1.Version, g goal, patient bool) (v1.VersionStatus, error) {
	if err := g.check(v); err != nil {
		return v1.VersionStatus{}, err
	}
	b := newBoard(c.err)
	defer b.close()
	var last v1.VersionStatus
	var age float64
	name := v.Gallery + "/" + v.Image + "/" + v.Name
	err := cl.Watch(ctx, name, func(e v1.Event) error {
		if e.Type == "deleted" {
			return fmt.Errorf("%s was deleted during the wait: %w", e.Key, clierr.ErrSomeFailed)
		}
		if e.Version == nil { // the stream's first event, or a change of the state's age
			age = e.StateAge
			b.replace(progressBars(last, age))
			return nil
		}
		last = *e.Version
		if last.Reason != "" { // the import failed and is not retried
			return importFailure(e.Key, last)
		}
		b.replace(progressBars(last, age))
		done, failed := g.reached(last, v.Location)
		if done {
			return errReached
		}
		if len(failed) > 0 && !patient && settled(last) {
			return fmt.Errorf("%w: %s; replication keeps retrying (see loggia status %s)", clierr.ErrSomeFailed, abridge(failed, maxRegionLines), e.Key)
		}
		return nil
	})
	if errors.Is(err, errReached) {
		return last, nil
	}
	return last, stoppedWaiting(ctx, err, "replication continues (see loggia status "+name+")")
}

// afterwards waits until a version that was written meets the goal, and prints it.
func (c *cli) afterwards(ctx context.Context, cl *client.Client, v v1.Version, g goal) error {
	if g != (goal{}) {
		if _, err := c.wait(ctx, cl, v, g, false); err != nil {
			return err
		}
		var err error
		if v, err = cl.Version(ctx, v.Gallery, v.Image, v.Name, ""); err != nil {
			return err
		}
	}
	return c.print(v, versionTable(v))
}

// settled reports whether every region has completed or failed.
func settled(s v1.VersionStatus) bool {
	for _, r := range s.Regions {
		if r.State != "Completed" && r.State != "Failed" {
			return false
		}
	}
	return true
}

// line prints v as one line of JSON.
func (c *cli) line(v any) error { return c.printJSON(json.Marshal(v)) }

// waitTimeout has the exit code of a failed region, although no region need have failed.
type waitTimeout time.Duration

func (d waitTimeout) Error() string {
	return "timed out after " + textinput.FormatDuration(time.Duration(d)) + "; replication continues"
}

func (waitTimeout) Is(target error) bool { return target == clierr.ErrSomeFailed }
