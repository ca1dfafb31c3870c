// Package deploy applies the resources of a template in dependency order, or previews the changes.
//
// A run keeps no state that matters: it skips resources that already match, so an interrupted run is simply repeated.
// Nothing that the package returns contains the value of a secure parameter.
package deploy

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"loggia/api/azure/fault"
	"loggia/api/azure/template"
	"loggia/gallery"
	"loggia/internal/backoff"
)

// Object is a JSON object.
type Object = template.Object

// The deployment modes.
const (
	Incremental = "Incremental"
	Complete    = "Complete" // also deletes the group's resources that are not in the template
)

// ARM reads and writes resources with the rights of the context's caller.
type ARM interface {
	Get(ctx context.Context, id, apiVersion string) (Object, error)
	// List returns the ids of the tracked resources in a group.
	List(ctx context.Context, groupID string) ([]string, error)
	// DryRun checks a PUT. It returns the resulting resource, or nil if only type and permission could be checked.
	DryRun(ctx context.Context, id, apiVersion string, body Object) (after Object, warning string, err error)
	// Unknown returns the paths of the members of a body that a PUT would ignore.
	Unknown(id string, body Object) []string
	// Purges returns the ids of the soft-deleted versions that deleting a resource would purge. It fails without the right to that.
	Purges(ctx context.Context, id string) ([]string, error)
	// Write sends a PUT or a DELETE. The result reports whether its operation has ended.
	Write(ctx context.Context, method, id, apiVersion string, body Object) (poll func() (bool, error), err error)
}

// Request is what to deploy.
type Request struct {
	Target     template.Target
	Template   Object
	Parameters Object
	Caller     template.Caller
	Seed       string    // secret; for newGuid()
	Time       time.Time // for utcNow()
	// Reserve is optional; see template.Session. It must cancel the context before it returns an error.
	Reserve func(bytes int) error
}

// Report describes a run.
type Report struct {
	Parameters Object             `json:"parameters,omitempty"`
	Outputs    Object             `json:"outputs,omitempty"`
	Operations []Operation        `json:"operations,omitempty"` // in the order of their start
	Warnings   []template.Warning `json:"warnings,omitempty"`
	Error      *fault.Fault       `json:"error,omitempty"`
}

// Operation is the work on one resource.
type Operation struct {
	ID        string                  `json:"id"`
	DependsOn []string                `json:"dependsOn,omitempty"`
	Change    ChangeType              `json:"change"`
	State     gallery.DeploymentState `json:"state"`
	Started   time.Time               `json:"started"`
	Updated   time.Time               `json:"updated"`
	Warning   string                  `json:"warning,omitempty"`
	Error     *fault.Fault            `json:"error,omitempty"`
}

// Plan is the result of a preview.
type Plan struct {
	Report
	Changes  []Change
	Template Object // for export
}

// Preview validates a request and predicts its changes. It writes nothing. Its error is a *fault.Fault.
func Preview(ctx context.Context, arm ARM, request Request, internal func(message string)) (Plan, error) {
	r := newRun(ctx, arm, request, internal)
	r.preview = true
	if err := r.load(); err != nil {
		return Plan{}, r.toFault(err)
	}
	r.advance()
	if len(r.failures) > 0 {
		return Plan{}, r.summary(true)
	}
	return Plan{Report: r.report(), Changes: r.changes, Template: r.root.template.Export()}, nil
}

var pollBackoff = backoff.Policy{Base: 10 * time.Millisecond, Max: time.Second}

const (
	reportInterval = 2 * time.Second
	retryPeriod    = 2 * time.Minute // for a resource that gets 503

	// A run that has computed more than maxIdleWork gives its memory back after waiting for maxLargeRunWait.
	maxIdleWork     = 16 << 20
	maxLargeRunWait = 20 * time.Second
)

var errSuspended = errors.New("the deployment released its memory while it waits for a resource")

// Run deploys a request. It passes intermediate reports to progress, and the text of internal errors to internal.
// A failed deployment is a report with an Error. An error means that the run was interrupted.
func Run(ctx context.Context, arm ARM, request Request, progress func(Report) error,
	internal func(message string)) (report Report, err error) {
	r := newRun(ctx, arm, request, internal)
	defer func() { // otherwise one template would crash each new leader in turn
		if cause := recover(); cause != nil {
			report, err = Report{Error: r.toFault(fmt.Errorf("panic: %v\n%s", cause, debug.Stack()))}, nil
		}
	}()

	if err := r.load(); isTemporary(err) {
		return Report{}, r.toFault(err)
	} else if err != nil {
		return Report{Error: r.toFault(err)}, ctx.Err()
	}

	var reportedAt time.Time
	reported := 0
	began := time.Now()
	for polls := 0; !r.advance(); polls++ {
		if err := ctx.Err(); err != nil {
			return Report{}, err
		}
		if r.session.Work() > maxIdleWork && time.Since(began) > maxLargeRunWait {
			return Report{}, errSuspended
		}

		if r.events != reported && time.Since(reportedAt) >= reportInterval {
			if err := progress(r.report()); err != nil {
				return Report{}, err
			}
			reported = r.events
			reportedAt = time.Now()
		}
		if backoff.Sleep(ctx, pollBackoff.Ceiling(polls)) != nil {
			return Report{}, ctx.Err()
		}
	}

	report = r.report()
	if len(r.failures) > 0 {
		report.Error = r.summary(false)
	}
	return report, ctx.Err()
}
