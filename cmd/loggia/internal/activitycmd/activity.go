// Package activitycmd implements loggia activity.
package activitycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/input"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/exit"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/clierr"
	"loggia/internal/progress"
)

const (
	activityPollInterval = time.Second
	maxActivityEvents    = 100000
)

func Activity(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "activity " + arm.TargetUsage,
		Short:   "Show who changed or downloaded what",
		GroupID: cli.GroupAccess,
		Long: `Show the newest events of the activity log that you may read, oldest first.
The log has the writes, denied requests, downloads, alerts and switches of hosts of the last 400 days.

A subscription or resource group from the environment or the context narrows the result. Backups, tokens and
principals lie outside subscriptions; --scope / includes them.`,
		Args: cobra.MaximumNArgs(1),
		Example: `  loggia activity prod/debian --since 7d
  loggia activity prod/debian/stable
  loggia activity --category Security --follow`,
	}

	var q v1.ActivityQuery
	f := cmd.Flags()
	input.AddScopeFlag(f)
	f.StringVar(&q.Caller, "caller", "", "only events of this principal (name or id) or operator token (name)")
	f.StringVar(&q.Status, "status", "", "only Succeeded, Failed or Accepted events")
	f.StringVar(&q.Category, "category", "",
		"only Administrative (writes), Security (denied), DataAccess (downloads), Alert or ResourceHealth (hosts) events")
	f.StringVar(&q.CorrelationID, "correlation-id", "", "only events of the request with this correlation id")
	f.IntVar(&q.Limit, "limit", 50, "number of past events to show, up to 100000")
	since := f.String("since", "", "earliest time: an age such as 7d, a date (UTC) or an RFC 3339 time")
	until := f.String("until", "", "latest time, in the same forms as --since")
	follow := f.BoolP("follow", "f", false, "keep printing new events; JSON output has one event per line")
	wide := f.Bool("wide", false, "print each event on one line, with full operation names and ids")

	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		err := cmp.Or(input.ParsePastTime("since", *since, &q.Since),
			input.ParsePastTime("until", *until, &q.Until),
			input.CheckChoice("status", q.Status, gallery.EventSucceeded, gallery.EventFailed, gallery.EventAccepted),
			input.CheckChoice("category", q.Category, gallery.EventCategories()...))
		switch {
		case err != nil:
			return err
		case q.Limit < 1 || q.Limit > maxActivityEvents:
			return clierr.Usagef("--limit: %d: must be 1 to %d", q.Limit, maxActivityEvents)
		case *until != "" && (*follow || q.Until.Before(q.Since)):
			return clierr.Usagef("--until must be later than --since, and cannot be combined with --follow")
		case len(args) > 0 || f.Changed("scope") || env.Conn.Scope != arm.Scope{}:
			if q.Scope, err = input.TargetID(&env.Conn.Scope, cmd, cl, args); err != nil {
				return err
			}
		}

		past, err := newestEvents(cmd.Context(), cl, q)
		if err != nil {
			return err
		}
		narrowed := len(args) == 0 && noteInheritedScope(cmd, env, cl, q, *follow)
		noteOmissions(env.UI, q, past, narrowed)

		layout := wideEventTable
		if !*wide && env.UI.PrintsTables() {
			layout = newEventLayout(cmd.Context(), cl).table
		}
		if *follow {
			return followActivity(cmd.Context(), env.UI, cl, q, past, layout)
		}
		return env.UI.Print(past.Value, layout(past.Value))
	})

	cmd.AddCommand(activityVerify(env), activityExportCommand(env))
	return cmd
}

// newestEvents returns the last q.Limit events, oldest first, and the head of the log when it started. Next is set only if
// an earlier event matches too.
func newestEvents(ctx context.Context, cl *client.Client, q v1.ActivityQuery) (v1.ActivityPage, error) {
	all := v1.ActivityPage{Value: []gallery.Event{}}
	wanted := q.Limit
	for {
		q.Limit = min(wanted+1-len(all.Value), v1.MaxActivityLimit)
		page, err := cl.Activity(ctx, q)
		if q.Cursor == 0 {
			all.Head, all.TokenCallers = page.Head, page.TokenCallers
		}
		all.Value = append(all.Value, page.Value...)
		if len(all.Value) > wanted {
			all.Value = all.Value[:wanted]
			all.Next = all.Value[wanted-1].Sequence
		}
		if err != nil || page.Next == 0 || all.Next != 0 {
			slices.Reverse(all.Value)
			return all, err
		}
		q.Cursor = page.Next
	}
}

// followActivity prints the page and then polls. The cursor is valid on every node, so an outage loses no event.
func followActivity(ctx context.Context, ui *output.Printer, cl *client.Client, q v1.ActivityQuery, page v1.ActivityPage,
	layout func([]gallery.Event) output.Table) error {
	q.OldestFirst = true
	q.Cursor = page.Head
	q.Limit = v1.MaxActivityLimit
	for failing, wait := false, activityPollInterval; ; {
		err := streamEvents(ui, page.Value, layout)
		if err == nil && page.Next == 0 {
			err = backoff.Sleep(ctx, wait)
		}
		if err != nil {
			return err
		}
		page, err = cl.Activity(ctx, q)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil:
			q.Cursor = max(q.Cursor, cmp.Or(page.Next, page.Head))
		case !errors.Is(err, gallery.ErrUnavailable) && exit.Code(err) != exit.NoLeader, client.Misconfigured(err):
			return err
		case !failing:
			fmt.Fprintln(ui.Err, "retrying:", output.ErrorText(err))
		}
		failing, wait = err != nil, max(activityPollInterval, client.RetryAfter(err))
	}
}

func streamEvents(ui *output.Printer, events []gallery.Event, layout func([]gallery.Event) output.Table) error {
	if ui.Format != "json" && len(events) > 0 {
		return ui.Print(events, output.Table{Rows: layout(events).Rows})
	}
	for _, e := range events {
		if err := ui.PrintJSONLine(e); err != nil {
			return err
		}
	}
	return nil
}

func activityVerify(env *cli.Env) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "verify",
		Short:   "Check the hash chain of a node's activity log (exit 9 if it is broken)",
		Args:    cobra.NoArgs,
		Example: "  loggia activity verify",
	}
	cmd.RunE = env.Call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		done := progress.Waiting(env.UI.Err, "verifying the activity log")
		v, err := cl.VerifyActivity(cmd.Context())
		done()
		if err != nil {
			return err
		}
		t := output.Table{Head: []string{"VERIFIED EVENTS", "FIRST", "LAST", "LAST HASH"}}
		t.Add(fmt.Sprint(v.Events), fmt.Sprint(v.First), fmt.Sprint(v.Last), v.Hash)
		return env.UI.Print(v, t)
	})
	return cmd
}
