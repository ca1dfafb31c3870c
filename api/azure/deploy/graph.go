package deploy

import (
	"errors"
	"slices"
	"strings"
	"time"

	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/gallery"
)

type taskState int

const (
	waiting taskState = iota
	running
	succeeded
	failed // or not attempted, because a dependency failed
)

// task is the work on one resource.
type task struct {
	*template.Resource
	state     taskState
	after     []*task
	start     func(*task) error // sets poll, unless the work is done
	poll      func() (bool, error)
	operation Operation
	retryEnd  time.Time

	body   Object
	result Object // what reference() returns, if it need not be read
}

// graph holds the tasks of one template, or the deletions of Complete mode.
type graph struct {
	*run
	target   template.Target
	template *template.Template // nil for deletions
	tasks    []*task
	byID     map[string]*task  // deployed resources, by lower-case id
	cache    map[string]Object // of reads
	// blocked is set while an expression with outer scope waits for a resource of an enclosing template.
	blocked error

	ended, failed bool
	outputs       Object
}

// errNestedFailed stands for errors that a nested deployment has recorded already.
var errNestedFailed = errors.New("the nested deployment failed")

func (r *run) newGraph(target template.Target, load func(template.Host) (*template.Template, error)) (_ *graph, err error) {
	g := &graph{run: r, target: target, byID: map[string]*task{}, cache: map[string]Object{}}
	if g.template, err = load(g); err != nil {
		return nil, err
	}
	tasks := map[*template.Resource]*task{}
	for _, resource := range g.template.Resources {
		t := &task{Resource: resource, start: g.put}
		if resource.IsDeployment() {
			t.start = g.nest
		}
		if resource.Deployed() {
			g.byID[strings.ToLower(resource.ID)] = t
		}
		if !resource.Skipped {
			r.keep(resource.ID)
		}
		tasks[resource], g.tasks = t, append(g.tasks, t)
	}
	for _, t := range g.tasks {
		for _, dependency := range t.DependsOn {
			t.after = append(t.after, tasks[dependency])
		}
	}
	return g, nil
}

func anyIn(tasks []*task, states ...taskState) *task {
	for _, t := range tasks {
		if slices.Contains(states, t.state) {
			return t
		}
	}
	return nil
}

// advance steps the tasks until none makes progress, and reports whether all have ended.
func (g *graph) advance() bool {
	if g.ended {
		return true
	}

	g.blocked = nil
	for before := -1; before != g.events; {
		before = g.events
		for _, t := range g.tasks {
			g.step(t)
			if g.blocked != nil {
				return false
			}
		}
	}
	if anyIn(g.tasks, running) != nil {
		return false
	}

	if t := anyIn(g.tasks, waiting); t != nil {
		for range g.tasks { // follow the dependencies into the cycle
			t = anyIn(t.after, waiting)
		}
		g.fail(t.Path, fault.At(fault.InvalidTemplate, t.Path, "Circular dependency: '%s' and '%s' wait for each other.",
			t.Name, anyIn(t.after, waiting).Name))
	}

	g.ended, g.failed = true, anyIn(g.tasks, waiting, failed) != nil
	if !g.failed && g.template != nil {
		var err error
		g.predicted = false
		g.outputs, err = g.template.Outputs()
		if _, waits := errors.AsType[*notReady](err); waits {
			g.ended = false
			g.blocked = err
			return false
		}
		if err != nil && !g.undecided(err) {
			g.fail("outputs", err)
			g.failed = true
		}
	}
	return true
}

func (g *graph) setState(t *task, state taskState) {
	if t.state != state {
		t.state = state
		g.events++
	}
}

func (g *graph) step(t *task) {
	switch {
	case t.state == succeeded, t.state == failed, t.state == waiting && anyIn(t.after, waiting, running) != nil:
		return
	case anyIn(t.after, failed) != nil:
		g.setState(t, failed)
		return
	case !t.Deployed():
		g.setState(t, succeeded)
		return
	}

	done, err := g.work(t)
	if needed, ok := errors.AsType[*notReady](err); ok {
		if !slices.Contains(g.tasks, needed.task) {
			g.blocked = err
			return
		}
		t.after = append(t.after, needed.task)
		t.state = waiting
		g.events++
		return
	}

	if t.operation.ID == "" {
		g.record(t)
	}
	if isTemporary(err) && !g.preview {
		if t.retryEnd.IsZero() {
			t.retryEnd = time.Now().Add(retryPeriod)
		}
		if time.Now().Before(t.retryEnd) {
			done, err = false, nil
		}
	}

	t.operation.Updated = time.Now()
	switch {
	case err != nil:
		t.operation.State = gallery.DeploymentFailed
		if !errors.Is(err, errNestedFailed) {
			t.operation.Error = g.fail(t.Path, err)
		}
		g.setState(t, failed)
	case done:
		t.operation.State = gallery.DeploymentSucceeded
		g.setState(t, succeeded)
	default:
		g.setState(t, running)
	}
}

func (g *graph) work(t *task) (done bool, err error) {
	if err := g.ctx.Err(); err != nil {
		return false, err
	}
	if t.poll == nil {
		g.predicted = false
		t.operation.Started = time.Now()
		t.operation.Change = Deploy
		if err := t.start(t); err != nil || t.poll == nil {
			return true, err
		}
	}
	return t.poll()
}

// maxReportedDependencies keeps the report small when one loop depends on another.
const maxReportedDependencies = 20

func (g *graph) record(t *task) {
	t.operation.ID = t.ID
	t.operation.State = gallery.DeploymentRunning
	for _, dependency := range t.DependsOn {
		if dependency.Deployed() && len(t.operation.DependsOn) < maxReportedDependencies {
			t.operation.DependsOn = append(t.operation.DependsOn, dependency.ID)
		}
	}
	g.operations = append(g.operations, &t.operation)
}

// nest starts a nested deployment as part of this run.
func (g *graph) nest(t *task) error {
	nested, err := g.newGraph(t.Target, t.Nested)
	if g.undecided(err) {
		g.predict(t, Change{Type: Deploy})
		return nil
	} else if err != nil {
		return err
	}
	t.poll = func() (bool, error) {
		if !nested.advance() {
			return false, nested.blocked
		} else if nested.failed {
			return true, errNestedFailed
		}
		t.result = Object{"properties": Object{"outputs": nested.outputs, "provisioningState": "Succeeded"}}
		return true, nil
	}
	return nil
}
