package main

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
	"loggia/cmd/loggia/workflow/clierr"
	"loggia/gallery"
	"loggia/internal/backoff"
	"loggia/internal/textinput"
)

const (
	activityPollInterval = time.Second
	maxActivityEvents    = 100000
)

// activityCommands reads and exports the activity log.
type activityCommands struct{ *cli }

func (c activityCommands) activityCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "activity " + targetUsage, Short: "Show who changed or downloaded what", GroupID: groupAccess,
		Long: `Show the newest events of the activity log that you may read, oldest first.
The log has the writes, denied requests and downloads of the last 90 days.`,
		Args: cobra.MaximumNArgs(1), Example: `  loggia activity prod/debian --since 7d
  loggia activity --category Security --follow`}
	var q v1.ActivityQuery
	f := cmd.Flags()
	addScopeFlag(f)
	f.StringVar(&q.Caller, "caller", "", "only events of this principal or token, by name or id")
	f.StringVar(&q.Status, "status", "", "only Succeeded, Failed or Accepted events")
	f.StringVar(&q.Category, "category", "", "only Administrative (writes), Security (denied) or DataAccess (downloads) events")
	f.StringVar(&q.CorrelationID, "correlation-id", "", "only events of the request with this correlation id")
	f.IntVar(&q.Limit, "limit", 50, "number of past events to show, up to 100000")
	since := f.String("since", "", "earliest time: an age such as 7d, a date (UTC) or an RFC 3339 time")
	until := f.String("until", "", "latest time, in the same forms as --since")
	follow := f.BoolP("follow", "f", false, "keep printing new events; JSON output has one event per line")
	wide := f.Bool("wide", false, "print each event on one line, with full operation names and ids")
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, args []string) error {
		err := cmp.Or(parsePastTime("since", *since, &q.Since), parsePastTime("until", *until, &q.Until),
			checkChoice("status", q.Status, gallery.EventSucceeded, gallery.EventFailed, gallery.EventAccepted),
			checkChoice("category", q.Category, gallery.EventCategories()...))
		switch {
		case err != nil:
			return err
		case q.Limit < 1 || q.Limit > maxActivityEvents:
			return clierr.Usagef("--limit: %d: must be 1 to %d", q.Limit, maxActivityEvents)
		case *until != "" && (*follow || q.Until.Before(q.Since)):
			return clierr.Usagef("--until must be later than --since, and cannot be combined with --follow")
		case len(args) > 0 || f.Changed("scope") || c.scope != scope{}:
			if q.Scope, err = c.scope.targetScope(cmd, cl, args); err != nil {
				return err
			}
		}
		past, err := newestEvents(cmd.Context(), cl, q)
		if err != nil {
			return err
		}
		layout := wideEventTable
		if !*wide && c.printsTables() {
			layout = newEventLayout(cmd.Context(), cl).table
		}
		if *follow {
			return c.followActivity(cmd.Context(), cl, q, past, layout)
		}
		if past.Next != 0 && !f.Changed("limit") {
			fmt.Fprintf(c.err, "showing the newest %d events; use --limit for more\n", q.Limit)
		}
		return c.print(past.Value, layout(past.Value))
	})
	cmd.AddCommand(c.activityVerify(), c.activityExportCommand())
	return cmd
}

func parsePastTime(flag, text string, into *time.Time) (err error) {
	if text == "" {
		return nil
	}
	if age, err := textinput.ParseDuration(text); err == nil && age >= 0 {
		*into = time.Now().Add(-age)
		return nil
	}
	if *into, err = date(text); err != nil {
		return clierr.Usagef("--%s: %.64q: must be an age such as 7d, a date or an RFC 3339 time", flag, text)
	}
	return nil
}

// newestEvents returns the last q.Limit events, oldest first, and the head of the log when it started.
func newestEvents(ctx context.Context, cl *client.Client, q v1.ActivityQuery) (v1.ActivityPage, error) {
	all, wanted := v1.ActivityPage{Value: []gallery.Event{}}, q.Limit
	for {
		q.Cursor, q.Limit = all.Next, min(wanted-len(all.Value), v1.MaxActivityLimit)
		page, err := cl.Activity(ctx, q)
		all = v1.ActivityPage{Value: append(all.Value, page.Value...), Next: page.Next, Head: cmp.Or(all.Head, page.Head)}
		if err != nil || all.Next == 0 || len(all.Value) >= wanted {
			slices.Reverse(all.Value)
			return all, err
		}
	}
}

// followActivity prints the page and then polls. The cursor is valid on every node, so an outage loses no event.
func (c activityCommands) followActivity(ctx context.Context, cl *client.Client, q v1.ActivityQuery, page v1.ActivityPage,
	layout func([]gallery.Event) table) error {
	q.OldestFirst, q.Cursor, q.Limit = true, page.Head, v1.MaxActivityLimit
	for failing := false; ; {
		err := c.streamEvents(page.Value, layout)
		if err == nil && page.Next == 0 {
			err = backoff.Sleep(ctx, activityPollInterval)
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
		case !errors.Is(err, gallery.ErrUnavailable) && exitCode(err) != exitNoLeader:
			return err
		case !failing:
			fmt.Fprintln(c.err, "retrying:", errorText(err))
		}
		failing = err != nil
	}
}

func (c activityCommands) streamEvents(events []gallery.Event, layout func([]gallery.Event) table) error {
	if c.format != "json" && len(events) > 0 {
		return c.print(events, table{rows: layout(events).rows})
	}
	for _, e := range events {
		if err := c.line(e); err != nil {
			return err
		}
	}
	return nil
}

func (c activityCommands) activityVerify() *cobra.Command {
	cmd := &cobra.Command{Use: "verify", Short: "Check the hash chain of a node's activity log (exit 9 if it is broken)",
		Args: cobra.NoArgs, Example: "  loggia activity verify"}
	cmd.RunE = c.call(func(cmd *cobra.Command, cl *client.Client, _ []string) error {
		v, err := cl.VerifyActivity(cmd.Context())
		if err != nil {
			return err
		}
		t := table{head: []string{"VERIFIED EVENTS", "FIRST", "LAST", "LAST HASH"}}
		t.add(fmt.Sprint(v.Events), fmt.Sprint(v.First), fmt.Sprint(v.Last), v.Hash)
		return c.print(v, t)
	})
	return cmd
}
