package statuscmd

import (
	"cmp"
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
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/cmd/loggia/workflow/param"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/clierr"
	"loggia/internal/printable"
)

const (
	hostPollInterval = time.Second
	hostPollTimeout  = 30 * time.Second
	maxHostOutage    = time.Minute
	maxListedHosts   = 5
	maxFailedHosts   = 200
	// failurePolls is the number of consecutive polls that must show too many failures. The first may precede the agents'
	// reaction to a change that has cured them.
	failurePolls = 3
)

// hostGoal holds the flags of wait --hosts.
type hostGoal struct {
	enabled   bool
	percent   float64
	maxFailed int
	version   string
}

func (g *hostGoal) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&g.enabled, "hosts", false, "wait until the hosts that follow a channel, or latest, have installed its version")
	f.StringVar(&g.version, "version", "", "with --hosts: fail unless this is the version that was released for them")
	f.StringArray("label", nil, "with --hosts: only hosts with this KEY=VALUE")
	f.Float64Var(&g.percent, "percent", 100, "with --hosts: the share of the hosts that is enough")
	f.IntVar(&g.maxFailed, "max-failed", 0, "with --hosts: fail only if more hosts than this have failed")
}

func (g hostGoal) check(cmd *cobra.Command, name string) error {
	given := cmd.Flags().Changed
	switch {
	case !g.enabled && slices.ContainsFunc([]string{"label", "percent", "max-failed", "version"}, given):
		return clierr.Usagef("--label, --percent, --max-failed and --version need --hosts")
	case !g.enabled:
	case given("for"):
		return clierr.Usagef("--for counts regions; with --hosts, use --percent")
	case given("through-failures") && given("max-failed"):
		return clierr.Usagef("--through-failures and --max-failed cannot be used together")
	case !param.InvalidVersion(name):
		return clierr.Usagef("--hosts: the version must be a channel or latest, not %q; loggia host list shows who holds a version", name)
	case !(g.percent > 0 && g.percent <= 100):
		return clierr.Usagef("--percent %v: must be above 0 and at most 100", g.percent)
	case given("version") && param.InvalidVersion(g.version):
		return clierr.Usagef("--version %.80q: must be a number such as 1.2.0", g.version)
	case g.maxFailed < 0:
		return clierr.Usagef("--max-failed %d: must not be negative", g.maxFailed)
	}
	return nil
}

// checkVersion fails unless --version is released for the hosts. Regions that a staged move of a channel has left out
// may keep another version, and are returned.
func (g hostGoal) checkVersion(r v1.Rollout) (others []string, err error) {
	if g.version == "" && r.UndoneRollout != "" { // hosts that have returned to the old version are no release
		return nil, someFailed(fmt.Sprintf("the rollout of %s was aborted; see loggia rollout status %s, "+
			"or wait for the hosts' return with --version %s", r.UndoneRollout, r.Follow, strings.Join(r.Wanted, " or ")))
	}
	if g.version == "" {
		return nil, nil
	}
	for _, region := range slices.Sorted(maps.Keys(r.Regions)) {
		if version := r.Regions[region]; version != g.version {
			others = append(others, version+" in "+region)
		}
	}
	if !slices.Contains(r.Wanted, g.version) || len(r.Wanted) > 1 && strings.HasSuffix(r.Follow, "/latest") {
		return nil, someFailed(fmt.Sprintf("%s is %s for these hosts, not %s; release that version in their regions",
			r.Follow, cmp.Or(printable.Abridge(others, maxListedHosts), strings.Join(r.Wanted, ", ")), g.version))
	}
	return others, nil
}

// hostTally judges the successive counts of one wait.
type hostTally struct {
	percent  float64
	previous v1.Rollout
	// absent counts the hosts that are left out, by wanted version: those that lack it and have been offline since the wait
	// began. A host that goes offline later still counts, since the update may be the cause.
	absent map[string]int
}

// leftVersion returns a version that the channel has left in a region since the previous counts, or "".
func (t *hostTally) leftVersion(r v1.Rollout) string {
	for _, region := range slices.Sorted(maps.Keys(t.previous.Regions)) {
		if was, now := t.previous.Regions[region], r.Regions[region]; now != "" && now != was {
			return was
		}
	}
	return ""
}

// add reports whether the goal is met, and how many hosts that leaves out. The goal applies to each wanted version, so
// that the regions that keep their version cannot outnumber those that get a new one. Hosts that fail for want of any
// version count against each.
func (t *hostTally) add(r v1.Rollout) (met bool, leftOut int) {
	stranded := r.Counts.Failed
	for _, c := range r.ByWanted {
		stranded -= c.Failed
	}
	met = len(r.ByWanted) > 0
	leftOut = r.Counts.Total - stranded
	for version, c := range r.ByWanted {
		lacking := c.Offline - c.OfflineReady
		if absent, known := t.absent[version]; !known || lacking < absent {
			t.absent[version] = lacking
		}
		awaited := c.Total - t.absent[version]
		need := int(math.Ceil(float64(awaited+stranded)*t.percent/100 - 1e-9))
		met = met && c.Ready+c.OfflineReady >= max(need, 1)
		leftOut = leftOut - awaited
	}
	t.previous = r
	return met, leftOut
}

// waitForHosts polls the rollout of GALLERY/IMAGE/CHANNEL until it meets the goal.
func waitForHosts(ctx context.Context, ui *output.Printer, cl *client.Client, query v1.HostQuery, g hostGoal) error {
	tally := hostTally{percent: g.percent, absent: map[string]int{}}
	var shown string
	var failures error // what the last polls have shown

	for heard, failingPolls := time.Now(), 0; ; {
		rollout, err := pollRollout(ctx, cl, query)
		if waves := rollout.Waves; waves != nil && tally.leftVersion(rollout) == "" {
			if g.version != "" && g.version != waves.Version {
				return someFailed(fmt.Sprintf("%s is rolling out %s, not %s", query.Image, waves.Version, g.version))
			}
			if _, err := WaitForRollout(ctx, ui, cl, rollout.Follow, waves.ID); err != nil {
				return err
			}
			tally.add(rollout) // a host that has gone offline during the rollout is not left out
			heard = time.Now()
			continue
		}

		if err == nil && slices.Contains(rollout.Wanted, g.version) {
			err = checkNotAborted(ctx, cl, rollout.Follow, g.version)
		}
		if err == nil {
			heard = time.Now()
			line := fmt.Sprintf("%s is %s; %s", query.Image, strings.Join(rollout.Wanted, ", "), describe.HostCounts(rollout.Counts))
			if line != shown {
				shown = line
				ui.Notef("%s", line)
			}

			if version := tally.leftVersion(rollout); version != "" {
				return someFailed(fmt.Sprintf("%s left version %s during the wait; see loggia activity", query.Image, version))
			}
			others, err := g.checkVersion(rollout)
			if err != nil {
				return err
			}

			switch met, leftOut := tally.add(rollout); {
			case rollout.Counts.Failed > g.maxFailed:
				failures = hostFailures(ctx, cl, query, rollout.Counts.Failed)
				failingPolls++
				if failingPolls == failurePolls {
					return failures
				}
			case met:
				if len(others) > 0 {
					ui.Warnf("%s is staged by region, and stays at %s", query.Image, printable.Abridge(others, maxListedHosts))
				}
				if leftOut > 0 {
					ui.Warnf("not waited for: %d of the hosts, which are offline, new or in a region without a release; "+
						"see loggia host list %s", leftOut, query.Image)
				}
				if c := rollout.Counts; c.Pinned > 0 {
					ui.Warnf("not waited for: %d pinned; see loggia host list %s --state pinned", c.Pinned, query.Image)
				}
				if n := rollout.Counts.Duplicate; n > 0 {
					ui.Warnf("several machines share the credential of %d of the hosts, and only one of them was waited for; "+
						"see loggia host list %s --state duplicate", n, query.Image)
				}
				return ui.Print(rollout, output.Table{})
			default:
				failures = nil
				failingPolls = 0
			}
		} else if retryable(err) && time.Since(heard) < maxHostOutage {
			cl.Next()
			err = backoff.Sleep(ctx, client.RetryAfter(err))
		}

		if err == nil {
			err = backoff.Sleep(ctx, hostPollInterval)
		}
		if failures != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return failures
		}
		if err != nil {
			return exit.StoppedWaiting(ctx, err, "the rollout continues (see loggia host list "+query.Image+")")
		}
	}
}

func retryable(err error) bool {
	return errors.Is(err, gallery.ErrUnavailable) && !client.Misconfigured(err) ||
		errors.Is(err, gallery.ErrNoLeader) || errors.Is(err, context.DeadlineExceeded)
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
		if len(rollout.Wanted) > 0 || rollout.Waves != nil {
			return rollout, nil
		}
		if rollout.Counts.New < rollout.Counts.Total { // the regions of new hosts are unknown
			problem = "it has no version in the hosts' regions"
		} else if rollout.Counts.Pinned > 0 {
			problem = "all of its hosts are pinned"
		}
	}
	return v1.Rollout{}, &gallery.Error{Kind: gallery.ErrNotFound, Resource: query.Image, Message: problem + "; see loggia host list"}
}

// hostFailures names the first hosts that have failed, with their errors.
func hostFailures(ctx context.Context, cl *client.Client, query v1.HostQuery, failed int) error {
	text := fmt.Sprintf("%d of the hosts failed; see loggia host list %s --state failed", failed, query.Image)
	query.State = v1.HostFailed
	query.Limit = maxFailedHosts
	hosts, _ := cl.Hosts(ctx, query) // the count is enough
	for _, host := range hosts.Value {
		for _, image := range host.Images {
			if image.State == v1.HostFailed {
				text += "\n" + host.Name + ": " + printable.Line(describe.HostFailure(image))
			}
		}
	}
	return someFailed(text)
}

// someFailed has the exit code of a failed region.
type someFailed string

func (e someFailed) Error() string { return string(e) }

func (someFailed) Is(target error) bool { return target == clierr.ErrSomeFailed }
