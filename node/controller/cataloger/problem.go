package cataloger

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/printable"
	"loggia/node/health"
)

// maxExamples is how many resource names the LaterChanges problem shows for each kind of change.
const maxExamples = 2

// changeSummary describes the changes that one store's catalog records and that the recovered cluster state lacks.
type changeSummary struct {
	index uint64 // of the cluster state with which they were compared
	text  string // empty if there are none
}

// noteChanges saves a summary of the changes in found, which laterChangesProblem reports. It keeps the existing summary
// if that was computed from a newer cluster state.
func (w *worker) noteChanges(v *state.View, found *verdict) {
	next := &changeSummary{v.Index(), summarize(v, found)}
	for {
		old := w.changes.Load()
		if old != nil && old.index > next.index || w.changes.CompareAndSwap(old, next) {
			return
		}
	}
}

// summarize counts the changes by kind, and names a few examples of each. The examples come only from the default
// tenant, because users who can read the cluster's problems may have no access to other tenants.
func summarize(v *state.View, found *verdict) string {
	nouns := map[string]string{
		v1.LaterKey:        "rotated key",
		v1.LaterSettings:   "edit",
		v1.LaterChannel:    "channel move",
		v1.LaterUnreadable: "unreadable part",
	}
	counts := map[string]int{}
	names := map[string][]string{}
	for _, f := range found.changes() {
		counts[f.Kind]++
		sub := v.Subscription(gallery.SubscriptionID(f.Subscription))
		if sub != nil && sub.Tenant == v.Cluster().Tenant {
			names[f.Kind] = append(names[f.Kind], f.Name)
		}
	}

	var parts []string
	for _, kind := range kindOrder {
		if counts[kind] == 0 {
			continue
		}
		part := printable.Count(counts[kind], cmp.Or(nouns[kind], kind))
		slices.Sort(names[kind])
		examples := slices.Compact(names[kind][:min(len(names[kind]), maxExamples)])
		if len(examples) > 0 && counts[kind] > len(examples) {
			examples = append(examples, "...")
		}
		if len(examples) > 0 {
			part += " (" + strings.Join(examples, ", ") + ")"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, ", ")
}

// laterChangesProblem returns a problem if a store's catalog records changes that the recovered cluster lacks. It
// returns at most one. The problem has the same id on every node, so the cluster lists it once.
func (c *Controller) laterChangesProblem(v *state.View) []v1.Problem {
	for _, s := range c.stores(v) {
		found, running := c.workers.Load(s.ID)
		if !running || slices.Contains(v.Cluster().Dismissed, s.ID) {
			continue
		}
		changes := found.(*worker).changes.Load()
		if changes == nil || changes.text == "" {
			continue
		}
		return []v1.Problem{health.LaterChanges.New(v1.Problem{
			Subject: "cluster",
			Detail:  fmt.Sprintf("the stores know of changes that the recovered cluster lacks; store %s has %s", s.Path(), changes.text),
			Advice:  "List them with loggia operator takeover, and then add --apply or --dismiss.",
		})}
	}
	return nil
}
