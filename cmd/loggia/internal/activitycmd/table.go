package activitycmd

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"
	"sync"

	"loggia/api/client"
	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/arm"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/gallery"
	"loggia/gallery/rbac"
	"loggia/internal/printable"
)

const shortIDLength = 8

var eventColumns = []string{"TIME", "CALLER", "ADDRESS", "OPERATION", "RESOURCE", "STATUS", "NOTE"}

func wideEventTable(events []gallery.Event) output.Table {
	t := output.Table{Head: eventColumns, Wide: true}
	for _, e := range events {
		status := strings.TrimSuffix(e.Status+": "+e.Code, ": ")
		if e.Count > 1 {
			status += fmt.Sprintf(" (%d requests)", e.Count)
		}
		t.Add(printable.Time(e.Time), cmp.Or(e.CallerName, e.Caller, "-"), printable.Dash(e.Address),
			strings.TrimPrefix(e.Operation, e.Provider()+"/"),
			arm.ShortResource(e.Resource), status, printable.Dash(e.Note))
	}
	return t
}

// eventLayout shortens events for a table. It fetches each kind of names once, and only if an event needs it,
// because a refused request is itself an event.
type eventLayout struct {
	principals, roles, directory func() lookup.Names
}

func newEventLayout(ctx context.Context, cl *client.Client) eventLayout {
	lazy := func(fetch func(context.Context, *client.Client) lookup.Names) func() lookup.Names {
		return sync.OnceValue(func() lookup.Names { return fetch(ctx, cl) })
	}
	return eventLayout{principals: lazy(lookup.Principals), roles: lazy(customRoleNames), directory: lazy(lookup.Directory)}
}

func customRoleNames(ctx context.Context, cl *client.Client) lookup.Names {
	names := lookup.Names{}
	roles, _ := cl.Roles(ctx) // what cannot be listed shows as an id
	for _, role := range roles.Value {
		names[role.ID] = role.Name
	}
	return names
}

func (l eventLayout) table(events []gallery.Event) output.Table {
	t := output.Table{Head: eventColumns, Secondary: []string{"NOTE", "ADDRESS"}, RedirectedWidth: 160}
	for _, e := range events {
		var notes []string
		if e.Code != "" {
			notes = append(notes, e.Code)
		}
		if e.Count > 1 {
			notes = append(notes, fmt.Sprintf("%d requests", e.Count))
		}
		if e.Note != "" {
			notes = append(notes, l.shortNote(e.Note))
		}
		t.Add(printable.Time(e.Time), l.withNames(cmp.Or(e.CallerName, e.Caller, "-")), printable.Dash(e.Address), shortOperation(e),
			l.withNames(eventResource(e.Resource)), e.Status, printable.Dash(strings.Join(notes, "; ")))
	}
	return t
}

// exactDetails matches what only programs need in a note: the id after a name, and the root of a disk.
var exactDetails = regexp.MustCompile(`(") \([0-9a-f-]{36}\)|; disk [0-9a-f]{64}`)

// shortNote shortens the ids in a note. It keeps a reason as it is, which is free text and comes last.
func (l eventLayout) shortNote(note string) string {
	details, reason, hasReason := strings.Cut(note, "reason: ")
	details = l.withNames(exactDetails.ReplaceAllString(details, "$1"))
	if hasReason {
		return details + "reason: " + reason
	}
	return details
}

// shortOperation keeps the innermost resource type and the verb, such as versions/revoke.
func shortOperation(e gallery.Event) string {
	parts := strings.Split(strings.TrimSuffix(strings.TrimPrefix(e.Operation, e.Provider()+"/"), "/action"), "/")
	return strings.Join(parts[max(0, len(parts)-2):], "/")
}

// eventResource is arm.ShortResource without the parts that the operation and the note repeat.
func eventResource(id string) string {
	if scope, _, found := strings.Cut(id, "/providers/Microsoft.Authorization/roleAssignments/"); found {
		id = cmp.Or(scope, "/")
	}
	if parent, feed, found := strings.Cut(id, "/feeds/"); found {
		return arm.ShortResource(parent) + " feeds/" + feed
	}
	return strings.Replace(arm.ShortResource(id), "/subscriptions/", "subscriptions/", 1)
}

// labeledID matches an id and the word before it, which says what the id refers to.
var labeledID = regexp.MustCompile(`(\w*)(\W*)([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})`)

// withNames replaces the ids in a text with names, and shortens those without a known name.
func (l eventLayout) withNames(text string) string {
	var label string // applies to the rest of a list of ids
	return labeledID.ReplaceAllStringFunc(text, func(match string) string {
		m := labeledID.FindStringSubmatch(match)
		label = cmp.Or(m[1], label)
		return m[1] + m[2] + cmp.Or(l.name(label, m[3]), m[3][:shortIDLength])
	})
}

func (l eventLayout) name(label, id string) string {
	switch strings.TrimSuffix(strings.ToLower(label), "s") {
	case "principal", "group":
		return l.principals()[id]
	case "role", "roledefinition":
		if role, builtIn := rbac.BuiltInByID(id); builtIn {
			return role.Name
		}
		return l.roles()[id]
	case "subscription", "tenant":
		return l.directory()[id]
	}
	return ""
}
