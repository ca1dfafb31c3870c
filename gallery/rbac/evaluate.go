package rbac

import (
	"fmt"
	"slices"
)

// Permission grants actions minus notActions on resources, and dataActions minus notDataActions on their data. Its
// strings are patterns for Match.
type Permission struct {
	Actions, NotActions, DataActions, NotDataActions []string
}

// Assignment grants a role's permissions at a scope to the principal being checked, directly or through a group.
type Assignment struct {
	ID          string // used only in Decision.Reason
	Role        string // name or ID; used only in Decision.Reason
	Scope       string
	Permissions []Permission
}

// Decision is the result of an access check, with its reason.
type Decision struct {
	Allowed  bool
	Action   string
	Resource string
	// By is the assignment that grants the action. For a denial, it is the first assignment whose notActions exclude an
	// action that it would otherwise grant, or nil.
	By *Assignment
	// Pattern is the action or notAction of By that decided the result.
	Pattern string
	// Reaching counts the evaluated assignments whose scope covers the resource.
	Reaching int
}

// Evaluate decides whether a principal's assignments allow an action on a resource. data selects data actions. Access
// is denied by default.
func Evaluate(assignments []Assignment, action string, data bool, resource string) Decision {
	d := Decision{Action: action, Resource: resource}
	if action == "" || !wellFormed(resource) {
		return d
	}
	for i := range assignments {
		a := &assignments[i]
		if !covers(a.Scope, resource) {
			continue
		}
		d.Reaching++
		granted, pattern := a.grants(action, data)
		if granted {
			d.Allowed = true
			d.By = a
			d.Pattern = pattern
			return d
		}
		if pattern != "" && d.By == nil {
			d.By = a
			d.Pattern = pattern
		}
	}
	return d
}

// grants reports whether one of the permissions grants the action, and by which pattern. For a denial, the pattern is
// the notAction that excluded it, if any.
func (a *Assignment) grants(action string, data bool) (bool, string) {
	excluded := ""
	for i := range a.Permissions {
		p := &a.Permissions[i]
		give := p.Actions
		take := p.NotActions
		if data {
			give = p.DataActions
			take = p.NotDataActions
		}
		by, ok := firstMatch(give, action)
		if action == ActionCreateVersion {
			by, ok = action, slices.ContainsFunc(give, func(pattern string) bool { return equalFold(pattern, action) })
		}
		if !ok {
			continue
		}
		not, ok := firstMatch(take, action)
		if !ok {
			return true, by
		}
		if excluded == "" {
			excluded = not
		}
	}
	return false, excluded
}

// Reason explains the decision in one sentence, for logs and access checks. It reveals roles and scopes, so show it to
// operators and not to the denied caller.
func (d Decision) Reason() string {
	switch {
	case d.Allowed:
		return fmt.Sprintf("role %s at %s grants %s by %s", d.By.Role, d.By.Scope, d.Action, d.Pattern)
	case d.By != nil:
		return fmt.Sprintf("role %s at %s excludes %s by %s, and no other assignment grants it", d.By.Role, d.By.Scope, d.Action, d.Pattern)
	case d.Reaching > 0:
		return fmt.Sprintf("none of the %d assignments at %s or above grants %s", d.Reaching, d.Resource, d.Action)
	case !wellFormed(d.Resource):
		return "the resource is no canonical id"
	}
	return fmt.Sprintf("no assignment at %s or above", d.Resource)
}

// Reach is the set of scopes at which a principal may perform one action. It filters a list of resources with the same
// result as calling Evaluate for each.
type Reach []string

// Where returns the scopes at which the assignments grant an action.
func Where(assignments []Assignment, action string, data bool) Reach {
	var r Reach
	if action == "" {
		return r
	}
	for i := range assignments {
		if ok, _ := assignments[i].grants(action, data); ok {
			r = append(r, assignments[i].Scope)
		}
	}
	return r
}

// Covers reports whether one of the scopes covers the resource.
func (r Reach) Covers(resource string) bool {
	if !wellFormed(resource) {
		return false
	}
	for _, scope := range r {
		if covers(scope, resource) {
			return true
		}
	}
	return false
}

// Permissions returns the permissions of all assignments that cover a resource, in order.
func Permissions(assignments []Assignment, resource string) []Permission {
	if !wellFormed(resource) {
		return nil
	}
	var all []Permission
	for i := range assignments {
		if covers(assignments[i].Scope, resource) {
			all = append(all, assignments[i].Permissions...)
		}
	}
	return all
}
