package deploy

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"loggia/api/azure/fault"
	"loggia/api/azure/template"
)

// run is one preview or execution. It uses a single goroutine: writes return at once, and their operations are polled.
type run struct {
	ctx      context.Context
	arm      ARM
	request  Request
	session  *template.Session
	internal func(string)
	preview  bool

	root, cleanup *graph
	events        int // counts the state changes of tasks
	operations    []*Operation
	failures      []*fault.Fault
	kept          map[string]bool // lower-case ids of the template's resources and of all that contains them

	// Only in a preview:
	changes     []Change
	changesSize int               // as JSON
	created     map[string]Object // by lower-case id
	// predicted is set once an expression has used the predicted state of a resource, which may lack properties.
	predicted bool
}

func newRun(ctx context.Context, arm ARM, request Request, internal func(string)) *run {
	session := template.NewSession(request.Seed, request.Time)
	session.Reserve = request.Reserve
	session.Caller = request.Caller
	return &run{
		ctx:      ctx,
		arm:      arm,
		request:  request,
		internal: internal,
		kept:     map[string]bool{},
		created:  map[string]Object{},
		session:  session,
	}
}

func (r *run) load() (err error) {
	r.root, err = r.newGraph(r.request.Target, func(host template.Host) (*template.Template, error) {
		return r.session.Load(r.request.Template, r.request.Parameters, r.request.Target, host)
	})
	return err
}

// advance does all that needs no waiting, and reports whether the run has ended.
func (r *run) advance() bool {
	if !r.root.advance() {
		return false
	}
	if r.cleanup == nil {
		if len(r.failures) > 0 || r.request.Target.Mode != Complete {
			return true
		}
		r.cleanup = r.planCleanup()
	}
	return r.cleanup.advance()
}

func (r *run) report() Report {
	report := Report{
		Parameters: r.session.Public(r.root.template.Parameters),
		Outputs:    r.session.Public(r.root.outputs),
		Warnings:   r.session.Warnings(),
	}
	for _, operation := range r.operations {
		report.Operations = append(report.Operations, *operation)
	}
	return report
}

func statusOf(err error) int {
	if f, ok := errors.AsType[*fault.Fault](err); ok {
		return f.Code.Status()
	}
	return 0
}

func isNotFound(err error) bool {
	return statusOf(err) == http.StatusNotFound || errors.Is(err, &fault.Fault{Code: fault.RoleDefinitionNotFound})
}

func isTemporary(err error) bool { return statusOf(err) == http.StatusServiceUnavailable }

func (r *run) toFault(err error) *fault.Fault {
	if f, ok := errors.AsType[*fault.Fault](err); ok {
		return r.session.RedactFault(f)
	}
	if r.ctx.Err() == nil {
		r.internal(r.session.RedactText(err.Error()))
	}
	return fault.New(fault.InternalServerError, "Internal error. See the server log for details.")
}

// maxFailures limits the errors that are reported with their text.
const maxFailures = 20

// fail records an error of the resource at a JSON path.
func (r *run) fail(path string, err error) *fault.Fault {
	if len(r.failures) == maxFailures {
		return fault.At(fault.DeploymentFailed, path, "Only the first %d errors are reported.", maxFailures)
	}
	f := r.toFault(err)
	if f.Code != fault.InvalidTemplate { // those have their path already
		member := bodyPath(f.Target)
		for _, detail := range f.Details {
			if member := bodyPath(detail.Target); member != "" {
				detail.Target = path + member
			}
		}
		f.Target = path + member
	}
	r.failures = append(r.failures, f)
	return f
}

// bodyPath returns the part of an ARM error's target that is a path in the resource, with a leading dot.
func bodyPath(target string) string {
	for _, member := range []string{".properties", ".tags", ".sku", ".identity", ".location", ".name"} {
		if i := strings.Index("."+target, member); i >= 0 {
			return ("." + target)[i:]
		}
	}
	return ""
}

// summary combines the failures into the deployment's error.
func (r *run) summary(invalid bool) *fault.Fault {
	first := r.failures[0]
	code := fault.DeploymentFailed
	if status := first.Code.Status(); invalid && (status == http.StatusForbidden || status >= http.StatusInternalServerError) {
		code = first.Code
	} else if invalid {
		code = fault.InvalidTemplate
	}
	return &fault.Fault{Code: code, Target: first.Target, Message: first.Message, Details: r.failures}
}
