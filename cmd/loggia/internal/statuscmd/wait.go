package statuscmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/exit"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/internal/progress"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/textinput"
)

// Goal is the set of regions to wait for: the home region, a number of regions, or all.
type Goal struct {
	local  bool
	region string // with local, it replaces the home region
	all    bool
	Count  int
}

// ParseWait parses --wait. The zero goal means that the command does not wait.
func ParseWait(s string) (Goal, error) {
	if s == "none" {
		return Goal{}, nil
	}
	return parseGoal("--wait", s)
}

func parseGoal(flag, s string) (Goal, error) {
	switch s {
	case "local":
		return Goal{local: true}, nil
	case "all":
		return Goal{all: true}, nil
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 {
		return Goal{}, clierr.Usagef("%s: %q: must be local, all or a number of regions", flag, s)
	}
	return Goal{Count: n}, nil
}

// reached reports whether the goal is met, and lists the regions that have failed.
func (g Goal) reached(s v1.VersionStatus, home string) (done bool, failed []string) {
	completed := 0
	for _, r := range s.Regions {
		switch r.State {
		case "Completed":
			completed++
			if g.local && r.Region == cmp.Or(g.region, home) {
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
	return completed >= g.Count, failed
}

// Check refuses a number that the version's target regions can never reach.
func (g Goal) Check(v v1.Version) error {
	if n := len(v.TargetRegions); g.Count > n {
		return clierr.Usagef("cannot wait for %d regions: %s/%s/%s targets only %d", g.Count, v.Gallery, v.Image, v.Name, n)
	}
	return nil
}

func Wait(env *cli.Env) *cobra.Command {
	var target string
	var timeout time.Duration
	var throughFailures bool
	cmd := &cobra.Command{
		Use:   "wait GALLERY/IMAGE/VERSION",
		Short: "Wait until a version is replicated, or installed on hosts",
		Args:  cobra.ExactArgs(1),
		Long: `Wait until a version is replicated, showing progress.

The exit code is 6 if a region has failed and all others are done. Failed regions keep retrying, and
--through-failures waits for them. Interrupting the wait does not stop replication.

With --hosts, wait until the hosts that follow a channel have its version and no revoked one. The exit code is 6 if a
host fails or cannot get the version in its region, if the channel moves again, or if its version is not --version.
It is 3 if no host matches. Hosts that are offline when the wait begins are left out, unless they have the version or
return. If the regions have different versions, --percent applies to each version. Pinned hosts are left out.
If the channel has a rollout, the command first waits for its end, and exits with 6 if it halts or is aborted.`,
		Example: "  loggia wait prod/debian/stable --hosts --version 1.2.0 --label ring=canary --timeout 1h",
	}
	f := cmd.Flags()
	f.StringVar(&target, "for", "all", "local (the home region), a number of regions, or all")
	f.DurationVar(&timeout, "timeout", 0, "give up after this long (exit 6)")
	f.BoolVar(&throughFailures, "through-failures", false, "keep waiting while failed regions or hosts retry")
	var hosts hostGoal
	hosts.addFlags(cmd)
	cmd.RunE = env.CallWithName(3, func(cmd *cobra.Command, cl *client.Client, n []string) error {
		g, err := parseGoal("--for", target)
		labels, labelErr := input.Labels(cmd, "label")
		if err = cmp.Or(err, hosts.check(cmd, n[2]), labelErr); err != nil {
			return err
		}
		ctx, cancel := WithTimeout(cmd.Context(), timeout)
		defer cancel()
		if hosts.enabled {
			if throughFailures {
				hosts.maxFailed = math.MaxInt
			}
			return waitForHosts(ctx, env.UI, cl, v1.HostQuery{Image: strings.Join(n, "/"), Labels: labels}, hosts)
		}
		v, err := cl.Version(ctx, n[0], n[1], n[2], "")
		if err != nil {
			return err
		}
		s, err := waitForGoal(ctx, env.UI, cl, v, g, throughFailures)
		if err != nil {
			return err
		}
		warnIfWithheld(env.UI, s)
		if !env.UI.PrintsTables() {
			return env.UI.Print(s, output.Table{})
		}
		return nil
	})
	return cmd
}

// WithTimeout applies the --timeout of a wait, if it is set.
func WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if timeout <= 0 {
		return ctx, func() {}
	}
	return context.WithTimeoutCause(ctx, timeout, someFailed("timed out after "+textinput.FormatDuration(timeout)))
}

// errReached stops the event stream once the goal is met.
var errReached = errors.New("reached")

// waitForGoal shows progress until the version meets the goal. Unless throughFailures is set, it fails with clierr.ErrSomeFailed once
// a region has failed and all others are done.
func waitForGoal(ctx context.Context, ui *output.Printer, cl *client.Client, v v1.Version, g Goal,
	throughFailures bool) (v1.VersionStatus, error) {
	if err := g.Check(v); err != nil {
		return v1.VersionStatus{}, err
	}

	b := progress.NewBoard(ui.Err)
	defer b.Close()

	var last v1.VersionStatus
	var age float64
	name := v.Gallery + "/" + v.Image + "/" + v.Name
	err := cl.Watch(ctx, name, func(e v1.Event) error {
		if e.Type == "deleted" {
			return fmt.Errorf("%s was deleted during the wait: %w", e.Key, clierr.ErrSomeFailed)
		}
		if e.Version == nil { // the stream's first event, or a change of the state's age
			age = e.StateAge
			b.Replace(progressBars(last, age))
			return nil
		}

		last = *e.Version
		if last.Reason != "" { // the import failed and is not retried
			return importFailure(e.Key, last)
		}
		b.Replace(progressBars(last, age))

		done, failed := g.reached(last, v.Location)
		if done {
			return errReached
		}
		if len(failed) > 0 && !throughFailures && allRegionsEnded(last) {
			return fmt.Errorf("%w: %s; replication keeps retrying (see loggia status %s)", clierr.ErrSomeFailed,
				output.Abridge(failed, maxRegionLines), e.Key)
		}
		return nil
	})

	if errors.Is(err, errReached) {
		return last, nil
	}
	return last, exit.StoppedWaiting(ctx, err, "replication continues (see loggia status "+name+")")
}

// WaitAndPrint waits until a version that was written meets the goal, and prints it.
func WaitAndPrint(ctx context.Context, ui *output.Printer, cl *client.Client, v v1.Version, g Goal) error {
	output.PrintWarnings(ui.Err, v.Warnings)
	if g != (Goal{}) {
		if _, err := waitForGoal(ctx, ui, cl, v, g, false); err != nil {
			return err
		}
		var err error
		if v, err = cl.Version(ctx, v.Gallery, v.Image, v.Name, ""); err != nil {
			return err
		}
	}
	return ui.Print(v, describe.VersionTable(v))
}

// WaitForRegions waits until a version is complete in the named regions, or in all if none is named.
func WaitForRegions(ctx context.Context, ui *output.Printer, cl *client.Client, v v1.Version, regions []string) error {
	var goals []Goal
	for _, region := range regions {
		name := string(gallery.NormalizeRegion(region))
		if !slices.ContainsFunc(v.TargetRegions, func(t v1.TargetRegion) bool { return t.Name == name }) {
			return clierr.Usagef("cannot wait for %q: it is not a target region of %s", region, describe.VersionName(v))
		}
		goals = append(goals, Goal{local: true, region: name})
	}
	if len(goals) == 0 {
		goals = []Goal{{all: true}}
	}
	for _, g := range goals {
		if _, err := waitForGoal(ctx, ui, cl, v, g, false); err != nil {
			return err
		}
	}
	return nil
}

// allRegionsEnded reports whether every region has completed or failed.
func allRegionsEnded(s v1.VersionStatus) bool {
	for _, r := range s.Regions {
		if r.State != "Completed" && r.State != "Failed" {
			return false
		}
	}
	return true
}

// importFailure is invalid input if the source is at fault, and a failed region after an outage.
func importFailure(version string, s v1.VersionStatus) error {
	err := fmt.Errorf("%s could not be imported: %s: %s", version, s.Reason, s.LastError)
	switch gallery.Reason(s.Reason) {
	case gallery.ReasonSourceInvalid, gallery.ReasonSourceMissing, gallery.ReasonSourceForbidden:
		return clierr.Usage(err)
	}
	return fmt.Errorf("%w (%w)", err, clierr.ErrSomeFailed)
}
