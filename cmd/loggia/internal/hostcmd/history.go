package hostcmd

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
	"loggia/internal/clierr"
	"loggia/internal/feature"
	"loggia/internal/printable"
)

// period is a time during which one version was current on a host.
type period struct {
	Follow  string    `json:"follow"`
	Driver  string    `json:"driver,omitempty"`
	Version string    `json:"version"`
	Since   time.Time `json:"since,omitzero"` // absent if the switch is older than the activity log
	Until   time.Time `json:"until,omitzero"` // absent while the version is current
}

func history(env *cli.Env) *cobra.Command {
	cmd := named(env, "history", "Show which versions a host has held, also after its deletion", " --at 30d")
	cmd.Long = `Show which versions a host has held in the last 400 days, newest first. This needs the right to read the
subscription's activity log. The times are those at which the cluster received the host's reports.`
	at := cmd.Flags().String("at", "", "only what it held on this date (UTC), at this RFC 3339 time, or this long ago, such as 30d")
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		first, last, err := parseMoment(*at)
		if err != nil {
			return err
		}
		periods, err := readPeriods(cmd.Context(), cl, args[0])
		if err != nil {
			return err
		}
		if *at != "" {
			periods = slices.DeleteFunc(periods, func(p period) bool { return !p.overlaps(first, last) })
		}
		if len(periods) == 0 {
			env.UI.Notef("the activity log does not show that %s held a version in that time", printable.Line(args[0]))
		}
		t := output.Table{Head: []string{"IMAGE", "DRIVER", "VERSION", "SINCE", "UNTIL"}, Secondary: []string{"DRIVER"}}
		for _, p := range periods {
			t.Add(p.Follow, printable.Dash(p.Driver), p.Version, printable.Time(p.Since), printable.Time(p.Until))
		}
		return env.UI.Print(periods, t)
	})
	return cmd
}

// parseMoment returns the first and the last instant that --at names. They differ for a date.
func parseMoment(text string) (first, last time.Time, err error) {
	if err := input.ParsePastTime("at", text, &first); err != nil || text == "" {
		return first, last, err
	}
	last = first
	if _, err := time.Parse(time.DateOnly, text); err == nil {
		last = first.AddDate(0, 0, 1).Add(-time.Nanosecond)
	}
	if age := time.Since(first); age < 0 || age > gallery.ActivityRetention {
		return first, last, clierr.Usagef("--at: %.64q: must be within the last 400 days, which the activity log keeps", text)
	}
	return first, last, nil
}

func (p period) overlaps(first, last time.Time) bool {
	return !p.Since.After(last) && (p.Until.IsZero() || p.Until.After(first))
}

func readPeriods(ctx context.Context, cl *client.Client, name string) ([]period, error) {
	if err := gallery.CheckHostName(name); err != nil {
		return nil, err
	}
	me, err := cl.Me(ctx)
	if err != nil {
		return nil, err
	}
	if me.ClusterVersion < feature.HostSwitches {
		return nil, &gallery.Error{
			Kind:    gallery.ErrNotAllowed,
			Message: "the cluster does not record the versions of its hosts yet; upgrade all nodes first",
		}
	}
	sub, err := cl.SubscriptionID(ctx)
	if err != nil {
		return nil, err
	}

	// The host is read first, so that a switch between the two requests is among the events.
	host, hostErr := cl.Host(ctx, name)
	if hostErr != nil && !errors.Is(hostErr, gallery.ErrNotFound) {
		return nil, hostErr
	}
	q := v1.ActivityQuery{
		Scope:       gallery.HostRef{Subscription: sub, Name: name}.Scope(),
		Category:    gallery.CategoryResourceHealth,
		OldestFirst: true,
		Limit:       v1.MaxActivityLimit,
	}
	var events []gallery.Event
	for more := true; more; more = q.Cursor != 0 {
		page, err := cl.Activity(ctx, q)
		if err != nil {
			return nil, err
		}
		events = append(events, page.Value...)
		q.Cursor = page.Next
	}
	if len(events) == 0 && hostErr != nil {
		return nil, hostErr
	}
	return periodsOf(events, host.Images)
}

// periodsOf converts a host's events, oldest first, to periods, newest first. A current version without an event has been
// current for longer than the log is kept.
func periodsOf(events []gallery.Event, current []v1.HostImage) ([]period, error) {
	type name struct{ follow, driver string }
	periods := []period{}
	open := map[name]int{} // the index of each name's last period
	for _, e := range events {
		if e.Operation != gallery.HostSwitchOperation {
			continue
		}
		s, err := gallery.ParseHostSwitch(e.Note)
		if err != nil {
			return nil, err
		}
		if last, seen := open[name{s.Follow, s.Driver}]; seen {
			periods[last].Until = e.Time
		} else {
			periods = append(periods, period{Follow: s.Follow, Driver: s.Driver, Version: s.From, Until: e.Time})
		}
		open[name{s.Follow, s.Driver}] = len(periods)
		periods = append(periods, period{Follow: s.Follow, Driver: s.Driver, Version: s.To, Since: e.Time})
	}
	for _, i := range current {
		s := gallery.HostSwitch{Follow: i.Follow, Driver: i.Driver, From: gallery.HeldUnknown, To: gallery.HeldName(i.Current)}
		if _, seen := open[name{s.Follow, s.Driver}]; !seen && s.Valid() {
			periods = append(periods, period{Follow: s.Follow, Driver: s.Driver, Version: s.To})
		}
	}

	periods = slices.DeleteFunc(periods, func(p period) bool { return p.Version == gallery.HeldNone || p.Version == gallery.HeldUnknown })
	slices.Reverse(periods)
	slices.SortStableFunc(periods, func(a, b period) int { return b.Since.Compare(a.Since) })
	return periods, nil
}
