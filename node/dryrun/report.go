package dryrun

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"loggia/api/v1"
	"loggia/fsm/command"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/node/service"
)

// The resource types of the actions that decide what a report may name.
const (
	galleriesType   = "Microsoft.Compute/galleries"
	assignmentsType = "Microsoft.Authorization/roleAssignments"
)

// report collects the sentences about one dry run. It names the target of a write and the values that the caller has
// sent. It names anything else only if the caller may read it, and otherwise gives at most a count.
type report struct {
	state.Diff
	ctx      context.Context
	x        *Runner
	commands []command.Command
	out      v1.DryRun
	hidden   map[string]int // by noun, the deleted rows that the caller may not read
	err      error
}

// describe puts the changes in a sandbox into words.
func (x *Runner) describe(ctx context.Context, box *service.Sandbox) (v1.DryRun, error) {
	r := &report{
		Diff:     box.Fork.Diff(),
		ctx:      ctx,
		x:        x,
		commands: box.Applied,
		out:      v1.DryRun{Effects: []string{}, Warnings: []string{}},
		hidden:   map[string]int{},
	}
	each(r, r.gallery)
	each(r, r.image)
	each(r, r.version)
	each(r, r.deletedVersion)
	each(r, r.moderation)
	each(r, r.channel)
	each(r, r.rollout)
	r.aliases()
	r.transfers()
	each(r, r.mirror)
	each(r, r.feed)
	each(r, r.signature)
	r.downloadURLs()
	each(r, r.lock)
	each(r, r.host)
	each(r, r.hostJoinToken)
	each(r, r.principal)
	each(r, r.federatedCredential)
	each(r, r.token)
	each(r, r.assignment)
	each(r, r.limit)
	for _, text := range box.Warnings {
		r.warn("%s", text)
	}

	for _, noun := range slices.Sorted(maps.Keys(r.hidden)) {
		r.effect("%s that you may not read will be deleted too.", printable.Count(r.hidden[noun], noun))
	}
	if len(r.out.Effects) == 0 {
		r.effect("Nothing changes.")
	}
	return r.out, r.err
}

// each describes the changed rows of one table.
func each[T state.Row](r *report, describe func(old, now *T)) {
	for _, c := range state.Changes[T](r.Diff) {
		describe(c.Old, c.New)
	}
}

// submitted returns the command of type T that has succeeded, or nil.
func submitted[T command.Command](r *report) (none T) {
	for _, c := range r.commands {
		if c, ok := c.(T); ok {
			return c
		}
	}
	return none
}

func (r *report) effect(format string, args ...any) {
	r.out.Effects = appendNew(r.out.Effects, fmt.Sprintf(format, args...))
}

// warn adds a warning. It also takes the messages of other packages, which lack the final period.
func (r *report) warn(format string, args ...any) {
	r.out.Warnings = appendNew(r.out.Warnings, strings.TrimSuffix(fmt.Sprintf(format, args...), ".")+".")
}

func appendNew(list []string, text string) []string {
	if slices.Contains(list, text) {
		return list
	}
	return append(list, text)
}

// may reports whether the caller has one of the actions at a scope.
func (r *report) may(scope string, actions ...string) bool {
	return slices.ContainsFunc(actions, func(action string) bool { return r.x.Access.Check(r.ctx, action, scope) == nil })
}

// namesDeleted is may for a row that will be deleted. It counts the row if the report must not name it.
func (r *report) namesDeleted(noun, scope string, actions ...string) bool {
	allowed := r.may(scope, actions...)
	if !allowed {
		r.hidden[noun]++
	}
	return allowed
}

// definitionType returns the resource type of an image or application.
func definitionType(ref gallery.ImageRef) string {
	if ref.Kind == gallery.ArtifactApplication {
		return galleriesType + "/applications"
	}
	return galleriesType + "/images"
}

func readVersions(ref gallery.ImageRef) string { return definitionType(ref) + "/versions/read" }

// definitionScope returns the id of a definition that existed before the write.
func (r *report) definitionScope(ref gallery.ImageRef) string {
	if row := r.Before.Image(ref); row != nil {
		return row.Scope()
	}
	return gallery.RootScope
}

func (r *report) versionScope(ref gallery.VersionRef) string {
	return r.definitionScope(ref.ImageRef) + "/versions/" + ref.Version.String()
}

// settings collects the changed settings of one resource.
type settings struct {
	r  *report
	of string // as in "version golden/debian/1.0.0"
}

// text describes a setting whose empty value means that there is none.
func (s settings) text(name, old, now string) {
	switch {
	case old == now:
	case now == "":
		s.r.effect("The %s of %s will be removed.", name, s.of)
	default:
		s.r.effect("The %s of %s will be %s.", name, s.of, printable.Clip(now, 200))
	}
}

// pairs describes tags or labels.
func (s settings) pairs(noun string, old, now map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(now)) {
		if value, had := old[key]; !had || value != now[key] {
			s.r.effect("The %s %s of %s will be %q.", noun, key, s.of, now[key])
		}
	}
	for _, key := range missingFrom(slices.Collect(maps.Keys(now)), slices.Sorted(maps.Keys(old))) {
		s.r.effect("The %s %s of %s will be removed.", noun, key, s.of)
	}
}

// flag states one of two sentences if a setting changes. Each has a %s for the resource.
func (s settings) flag(old, now bool, on, off string) {
	if old != now {
		s.r.effect("%s", capitalized(fmt.Sprintf(choose(now, on, off), s.of)))
	}
}

// rest covers the settings without a sentence of their own. effects is the number of sentences before the resource's.
func (s settings) rest(effects int, differs bool) {
	if differs && len(s.r.out.Effects) == effects {
		s.r.effect("The settings of %s will be replaced.", s.of)
	}
}

func choose[T any](condition bool, yes, no T) T {
	if condition {
		return yes
	}
	return no
}

// missingFrom returns the items that list lacks.
func missingFrom[T comparable](list, items []T) []T {
	return slices.DeleteFunc(slices.Clone(items), func(item T) bool { return slices.Contains(list, item) })
}

// capitalized is for a text that starts with an ASCII word.
func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

func quoted(text string) string { return choose(text == "", "", fmt.Sprintf("%q", text)) }

func date(t time.Time) string { return choose(t.IsZero(), "", t.UTC().Format(time.DateOnly)) }

// lifetime ends a sentence about a new credential.
func lifetime(expires time.Time) string {
	return choose(expires.IsZero(), "It will never expire.", "It will expire on "+date(expires)+".")
}

// maxNames limits the names in one sentence.
const maxNames = 30

// join lists names, as in "a, b and c".
func join[T ~string](items []T) string {
	names := make([]string, len(items))
	for i, item := range items {
		names[i] = string(item)
	}
	if len(names) < 2 || len(names) > maxNames {
		return printable.Abridge(names, maxNames)
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

// groups collects names by a key, in the order in which the keys first appear.
type groups[K comparable] struct {
	keys  []K
	names map[K][]string
}

func (g *groups[K]) add(key K, name string) {
	if g.names == nil {
		g.names = map[K][]string{}
	}
	if g.names[key] == nil {
		g.keys = append(g.keys, key)
	}
	g.names[key] = append(g.names[key], name)
}

func (g *groups[K]) all(yield func(K, []string) bool) {
	for _, key := range g.keys {
		if !yield(key, g.names[key]) {
			return
		}
	}
}
