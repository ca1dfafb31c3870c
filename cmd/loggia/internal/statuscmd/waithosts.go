package statuscmd

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/describe"
	"loggia/cmd/loggia/internal/exit"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/gallery"
	"loggia/internal/backoff"
)

const (
	hostPollInterval = time.Second
	hostPollTimeout  = 30 * time.Second
	maxHostOutage    = time.Minute
	maxListedHosts   = 5
)

// hostGoal holds the flags of wait --hosts.
type hostGoal struct {
	enabled   bool
	percent   float64
	maxFailed int
}

func (g *hostGoal) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&g.enabled, "hosts", false, "wait until the hosts that follow a channel, or latest, have installed its version")
	f.StringSlice("label", nil, "with --hosts: only hosts with this KEY=VALUE")
	f.Float64Var(&g.percent, "percent", 100, "with --hosts: the share of the hosts that is enough")
	f.IntVar(&g.maxFailed, "max-failed", 0, "with --hosts: fail only if more hosts than this have failed")
}

func (g hostGoal) check(cmd *cobra.Command, name string) error {
	given := cmd.Flags().Changed
	switch {
	case !g.enabled && slices.ContainsFunc([]string{"label", "percent", "max-failed"}, given):
		return clierr.Usagef("--label, --percent and --max-failed need --hosts")
	case !g.enabled:
	case given("for"):
		return clierr.Usagef("--for counts regions; with --hosts, use --percent")
	case given("through-failures") && given("max-failed"):
		return clierr.Usagef("--through-failures and --max-failed cannot be used together")
	case !input.InvalidVersion(name):
		return clierr.Usagef("--hosts: the version must be a channel or latest, not %q; loggia host list shows who holds a version", name)
	case !(g.percent > 0 && g.percent <= 100):
		return clierr.Usagef("--percent %v: must be above 0 and at most 100", g.percent)
	case g.maxFailed < 0:
		return clierr.Usagef("--max-failed %d: must not be negative", g.maxFailed)
	}
	return nil
}

// hostTally judges the successive counts of one wait.
type hostTally struct {
	percent  float64
	previous map[string]v1.HostCounts // by wanted version
	// absent counts the hosts that are left out, by wanted version: those that lack it and have been offline since the wait
	// began. A host that goes offline later still counts, since the update may be the cause.
	absent map[string]int
}

// leftVersion returns a version that the channel has left in a region since the previous counts, or "".
func (t *hostTally) leftVersion(r v1.Rollout) string {
	gained := slices.ContainsFunc(r.Wanted, func(v string) bool { return r.ByWanted[v].Total > t.previous[v].Total })
	for _, version := range slices.Sorted(maps.Keys(t.previous)) {
		if now := r.ByWanted[version].Total; now == 0 || now < t.previous[version].Total && gained {
			return version
		}
	}
	return ""
}

// add reports whether the goal is met, and how many hosts that leaves out. The goal applies to each wanted version, so
// that the regions that keep their version cannot outnumber those that get a new one.
func (t *hostTally) add(r v1.Rollout) (met bool, leftOut int) {
	met, leftOut = len(r.ByWanted) > 0, r.Counts.Total
	for version, c := range r.ByWanted {
		lacking := c.Offline - c.OfflineReady
		if absent, known := t.absent[version]; !known || lacking < absent {
			t.absent[version] = lacking
		}
		awaited := c.Total - t.absent[version]
		need := int(math.Ceil(float64(awaited)*t.percent/100 - 1e-9))
		met, leftOut = met && c.Ready+c.OfflineReady >= max(need, 1), leftOut-awaited
	}
	t.previous = r.ByWanted
	return met, leftOut
}

// waitForHosts polls the rollout of GALLERY/IMAGE/CHANNEL until it meets the goal.
func waitForHosts(ctx context.Context, ui *output.Printer, cl *client.Client, query v1.HostQuery, g hostGoal) error {
	tally := hostTally{percent: g.percent, absent: map[string]int{}}
	var shown string
	for heard := time.Now(); ; {
		rollout, err := pollRollout(ctx, cl, query)
		if err == nil {
			heard = time.Now()
			if line := fmt.Sprintf("%s is %s; %s", query.Image, strings.Join(rollout.Wanted, ", "), describe.HostCounts(rollout.Counts)); line != shown {
				shown = line
				ui.Notef("%s", line)
			}
			if version := tally.leftVersion(rollout); version != "" {
				return someFailed(fmt.Sprintf("%s left version %s during the wait; see loggia activity", query.Image, version))
			}
			if rollout.Counts.Failed > g.maxFailed {
				return hostFailures(ctx, cl, query, rollout.Counts.Failed)
			}
			if met, leftOut := tally.add(rollout); met {
				if leftOut > 0 {
					ui.Warnf("not waited for: %d of the hosts, which are offline, new or in a region without a version; "+
						"see loggia host list %s", leftOut, query.Image)
				}
				return ui.Print(rollout, output.Table{})
			}
		} else if retryable(err) && time.Since(heard) < maxHostOutage {
			cl.Next()
			err = nil
		}
		if err == nil {
			err = backoff.Sleep(ctx, hostPollInterval)
		}
		if err != nil {
			return exit.StoppedWaiting(ctx, err, "the rollout continues (see loggia host list "+query.Image+")")
		}
	}
}

func retryable(err error) bool {
	return errors.Is(err, gallery.ErrUnavailable) || errors.Is(err, gallery.ErrNoLeader) || errors.Is(err, context.DeadlineExceeded)
}

// pollRollout fails if there is no version to wait for or no host, so that a typo cannot pass a pipeline's gate.
func pollRollout(ctx context.Context, cl *client.Client, query v1.HostQuery) (v1.Rollout, error) {
	ctx, cancel := context.WithTimeout(ctx, hostPollTimeout)
	defer cancel()
	list, err := cl.Rollouts(ctx, query)
	if err != nil {
		return v1.Rollout{}, err
	}
	problem := "no host that has made contact follows it"
	if len(query.Labels) > 0 {
		problem += " and has the labels " + strings.Join(describe.TagLines(query.Labels), ", ")
	}
	for _, rollout := range list.Value {
		if !strings.EqualFold(rollout.Follow, query.Image) {
			continue
		}
		if len(rollout.Wanted) > 0 {
			return rollout, nil
		}
		if rollout.Counts.New < rollout.Counts.Total { // the regions of new hosts are unknown
			problem = "it has no version in the hosts' regions"
		}
	}
	return v1.Rollout{}, &gallery.Error{Kind: gallery.ErrNotFound, Resource: query.Image, Message: problem + "; see loggia host list"}
}

// hostFailures names the first hosts that have failed, with their errors.
func hostFailures(ctx context.Context, cl *client.Client, query v1.HostQuery, failed int) error {
	text := fmt.Sprintf("%d of the hosts failed and will retry; see loggia host list %s --state failed", failed, query.Image)
	query.State, query.Limit = v1.HostFailed, maxListedHosts
	hosts, _ := cl.Hosts(ctx, query) // the count is enough
	for _, host := range hosts.Value {
		for _, image := range host.Images {
			if strings.EqualFold(image.Follow, query.Image) && image.Error != "" {
				text += "\n" + host.Name + ": " + output.Clip(image.Error, v1.MaxReportError)
			}
		}
	}
	return someFailed(text)
}

// someFailed has the exit code of a failed region.
type someFailed string

func (e someFailed) Error() string { return string(e) }

func (someFailed) Is(target error) bool { return target == clierr.ErrSomeFailed }
