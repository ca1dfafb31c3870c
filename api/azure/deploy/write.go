package deploy

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/azure/template"
)

// put creates or updates a resource, unless it matches the template already.
func (g *graph) put(t *task) (err error) {
	if t.body == nil {
		if t.body, err = t.Body(); err != nil && !g.undecided(err) {
			return err
		}
		for _, path := range g.arm.Unknown(t.ID, t.body) {
			t.WarnOfUnknown(path)
		}
	}
	if t.OnlyIfNotExists {
		if existing, err := g.Current(t.Resource); err != nil {
			return err
		} else if existing != nil {
			return g.leave(t, existing)
		}
	}
	change, err := g.compare(t)
	if err != nil {
		return err
	}
	t.operation.Change, t.operation.Warning = change.Type, g.session.RedactText(change.Warning)
	switch {
	case g.preview:
		g.predict(t, change)
	case change.Type != NoChange:
		t.poll, err = g.arm.Write(g.ctx, http.MethodPut, t.ID, t.APIVersion, t.body)
	}
	return err
}

// leave ends a task without writing, because its resource exists and is marked onlyIfNotExists. If the resource is
// still being created, perhaps by an interrupted run of this deployment, the task waits for the creation to end.
func (g *graph) leave(t *task, existing Object) error {
	t.operation.Change = NoChange
	state := template.GetText(existing, "properties", "provisioningState")
	if state == "Failed" {
		t.Warn("'%s' has failed, and onlyIfNotExists keeps it as it is. Delete it and deploy again.", t.Name)
	}
	if g.preview {
		shown, err := g.template.Classify(t.ID, existing)
		t.result = existing
		g.predict(t, Change{Type: NoChange, Before: shown, After: shown})
		return err
	}
	if state == "Creating" {
		t.poll = func() (bool, error) {
			current, err := g.arm.Get(g.ctx, t.ID, t.APIVersion)
			state := template.GetText(current, "properties", "provisioningState")
			if state == "Failed" {
				err = fault.New(fault.DeploymentFailed, "The creation of '%s' has failed. Delete it and deploy again.", t.Name)
			}
			return state != "Creating", err
		}
	}
	return nil
}

// compare finds out what a PUT would change. A task without a body is one that a preview could not evaluate.
func (g *graph) compare(t *task) (Change, error) {
	before, err := g.arm.Get(g.ctx, t.ID, t.APIVersion)
	change := Change{Type: Deploy, Before: before}
	if isNotFound(err) {
		change.Type = Create
	} else if isTemporary(err) {
		return change, err
	}
	if change.Before, err = g.template.Classify(t.ID, before); err != nil || t.body == nil {
		return change, err
	}

	change.After, change.Warning, err = g.arm.DryRun(g.ctx, t.ID, t.APIVersion, t.body)
	if err != nil && !g.lacksSource(t, err) {
		return change, err
	}
	if change.After == nil {
		change.After = overlay(before, t)
	}
	lacksSource := err != nil
	if g.preview {
		t.result = change.After
	}

	if change.After, err = g.template.Classify(t.ID, change.After); err != nil {
		return change, err
	}
	if before == nil || lacksSource {
		return change, nil
	}

	// A resource that has failed or is still in progress is written again, which retries it and gives an operation
	// to wait for. A write with a warning must reach the activity log.
	idle := cmp.Or(template.GetText(before, "properties", "provisioningState"), "Succeeded") == "Succeeded"
	change.Delta = diff("", change.Before, change.After)
	if len(change.Delta) > 0 {
		change.Type = Modify
	} else if idle && change.Warning == "" {
		change.Type = NoChange
	}
	return change, nil
}

// lacksSource reports whether a preview's dry run failed because it names a resource that the template will create.
func (g *graph) lacksSource(t *task, err error) bool {
	f, ok := errors.AsType[*fault.Fault](err)
	if !ok || f.Code.Status() != http.StatusNotFound && !strings.Contains(f.Target, "ncryption") {
		return false
	}
	for text := range strings.SplitSeq(strings.ToLower(template.Encode(t.body)), `"`) {
		if _, planned := g.created[text]; planned {
			return true
		}
	}
	return false
}

// maxChangesSize limits the details in the result of a preview.
const maxChangesSize = 8 << 20

// predict records a change of a preview.
func (g *graph) predict(t *task, c Change) {
	if c.Type == Create {
		g.created[strings.ToLower(t.ID)] = t.result
	}
	c.ID, c.Warning = t.ID, g.session.RedactText(c.Warning)
	c.Before, c.After = g.session.Redact(c.Before).(Object), g.session.Redact(c.After).(Object)
	if c.Type == Create {
		delete(c.After, "systemData")
		properties, _ := c.After["properties"].(Object)
		delete(properties, "provisioningState")
	}
	for i, d := range c.Delta {
		c.Delta[i] = PropertyChange{g.session.RedactText(d.Path), d.Type, g.session.Redact(d.Before), g.session.Redact(d.After)}
	}
	g.changesSize += len(template.Encode(c))
	if g.changesSize > maxChangesSize {
		c = Change{ID: c.ID, Type: c.Type, Warning: "The details are omitted, because the result is too large."}
	}
	g.changes = append(g.changes, c)
}

func (r *run) keep(id string) {
	for id = strings.ToLower(id); id != ""; id = id[:strings.LastIndexByte(id, '/')] {
		r.kept[id] = true
	}
}

// planCleanup lists the deletions of Complete mode. They run one at a time and stop at the first failure.
func (r *run) planCleanup() *graph {
	g := &graph{run: r}
	ids, err := r.arm.List(r.ctx, r.request.Target.GroupID())
	if err != nil {
		r.fail("mode", err)
		return g
	}
	// The deepest go first: children before their parents, and versions before the encryption sets that they use.
	slices.SortStableFunc(ids, func(a, b string) int { return strings.Count(b, "/") - strings.Count(a, "/") })
	var previous []*task
	for _, id := range ids {
		if !r.kept[strings.ToLower(id)] {
			previous = []*task{{Resource: &template.Resource{ID: id, Path: id}, start: g.remove, after: previous}}
			g.tasks = append(g.tasks, previous...)
		}
	}
	return g
}

func (g *graph) remove(t *task) (err error) {
	t.operation.Change = Delete
	if g.preview {
		purged, err := g.arm.Purges(g.ctx, t.ID)
		for _, id := range purged {
			g.predict(&task{Resource: &template.Resource{ID: id}}, Change{
				Type:    Delete,
				Before:  Object{"id": id},
				Warning: "The soft-deleted version is purged with its definition. The deployment fails instead if soft delete stays on.",
			})
		}
		g.predict(t, Change{Type: Delete, Before: Object{"id": t.ID}})
		return err
	}
	t.poll, err = g.arm.Write(g.ctx, http.MethodDelete, t.ID, genericAPIVersion, nil)
	return err
}
