package service

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"loggia/api/audit"
	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
)

const (
	actionReadTokens = "Loggia.Identity/tokens/read"
	tokensScope      = "/providers/Loggia.Identity/tokens"
	// tokenRecord is the stored format of the note in the events that create and delete a token. Once the token is gone,
	// nothing else connects its name with its events.
	tokenRecord = "token %q acts as %q"
)

// callerOfToken returns the name under which the activity log records the requests of a token.
func callerOfToken(v *state.View, t *gallery.AccessToken) string {
	if owner := v.Principal(t.Owner); owner != nil {
		return cmp.Or(owner.UserName, owner.Name)
	}
	return t.Principal
}

func withTokenRecord(ctx context.Context, v *state.View, t *gallery.AccessToken) context.Context {
	return audit.WithNote(ctx, fmt.Sprintf(tokenRecord, t.Name, callerOfToken(v, t)))
}

// tokenCallers returns the callers of the tokens with a name or id, except that name itself. With ended, it also searches
// the log for tokens that are gone. It reveals only what the request could read from the list of tokens or from the log.
func (s *Activity) tokenCallers(ctx context.Context, wanted string, ended bool) (callers []string) {
	matches := func(id, name string) bool { return strings.EqualFold(id, wanted) || strings.EqualFold(name, wanted) }
	add := func(caller string) {
		if !strings.EqualFold(caller, wanted) && !slices.Contains(callers, caller) {
			callers = append(callers, caller)
		}
	}
	v := s.o.State.View()
	for _, t := range v.AccessTokens() {
		if matches(string(t.ID), t.Name) && s.mayList(ctx, v, t) {
			add(callerOfToken(v, t))
		}
	}

	q := v1.ActivityQuery{Scope: tokensScope, Status: gallery.EventSucceeded, Limit: v1.MaxActivityLimit}
	for more := ended; more; more = q.Cursor != 0 {
		page, err := s.o.Activity.Query(ctx, q, s.activityScopes(ctx))
		if err != nil {
			break // a damaged segment must not fail a query that does not need it
		}
		for _, e := range page.Value {
			var name, caller string
			if _, err := fmt.Sscanf(e.Note, tokenRecord, &name, &caller); err == nil && matches(path.Base(e.Resource), name) {
				add(caller)
			}
		}
		q.Cursor = page.Next
	}
	return callers
}

func (s *Activity) mayList(ctx context.Context, v *state.View, t *gallery.AccessToken) bool {
	owner := v.Principal(t.Owner)
	return isOperator(ctx) || owner != nil && s.o.Access.Reach(ctx, owner.Tenant, actionReadTokens).Covers(gallery.RootScope)
}
