package activitycmd

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"loggia/api/client"
	v1 "loggia/api/v1"
	"loggia/cmd/loggia/internal/cli"
	"loggia/cmd/loggia/internal/output"
	"loggia/gallery"
	"loggia/internal/printable"
)

// noteInheritedScope says if a scope that the command line does not name hides events, or may hide those that follow. It
// reports whether it has said so.
func noteInheritedScope(cmd *cobra.Command, env *cli.Env, cl *client.Client, q v1.ActivityQuery, follow bool) bool {
	kind, variable := "subscription", "LOGGIA_SUBSCRIPTION"
	given := cmd.Flags().Changed("subscription")
	name := env.Conn.Scope.Subscription
	if group := env.Conn.Scope.ResourceGroup; group != "" {
		kind, variable = "resource group", "LOGGIA_RESOURCE_GROUP"
		given = cmd.Flags().Changed("resource-group")
		name = group
	}
	inherited := name != "" && !given && !cmd.Flags().Changed("scope")
	if !inherited || !follow && !scopeHidesEvents(cmd.Context(), cl, q) {
		return false
	}
	env.UI.Notef("note: events outside %s %s, which %s or the context selects, are left out; use --scope / for all",
		kind, printable.Line(name), variable)
	return true
}

// scopeHidesEvents reports whether the query has another result without its scope. It is true if that is unknown.
func scopeHidesEvents(ctx context.Context, cl *client.Client, q v1.ActivityQuery) bool {
	scope := q.Scope
	isOutside := func(e gallery.Event) bool { return !gallery.InScope(scope, e.Resource) }
	q.Scope = ""
	for left := q.Limit + 1; left > 0; left -= q.Limit {
		q.Limit = min(left, v1.MaxActivityLimit)
		page, err := cl.Activity(ctx, q)
		if err != nil || slices.ContainsFunc(page.Value, isOutside) {
			return true
		}
		if page.Next == 0 {
			break
		}
		q.Cursor = page.Next
	}
	return false
}

// noteOmissions says what --limit and --caller have left out. narrowed means that the scope explains an empty result.
func noteOmissions(ui *output.Printer, q v1.ActivityQuery, past v1.ActivityPage, narrowed bool) {
	if past.Next != 0 {
		advice := "use --limit for more"
		if q.Limit == maxActivityEvents {
			advice = "--limit allows no more, so use --until for earlier ones"
		}
		ui.Notef("showing the newest %s; %s", printable.Count(q.Limit, "event"), advice)
	}
	for _, caller := range past.TokenCallers {
		ui.Notef("note: the events of token %q are recorded under its principal; use --caller %q", q.Caller, caller)
	}
	unexplained := len(past.Value) == 0 && len(past.TokenCallers) == 0 && !narrowed
	if q.Caller != "" && unexplained {
		ui.Notef("note: no event of caller %q matches; if that is a principal's token, give the principal's name", q.Caller)
	}
}
