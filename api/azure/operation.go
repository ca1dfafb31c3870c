package azure

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"loggia/api/azure/fault"
	"loggia/api/resource"
	"loggia/api/v1"
	"loggia/gallery"
	"loggia/internal/failure/failuretext"
)

type operationService interface {
	Operation(context.Context, gallery.SubscriptionID, gallery.OperationID) (resource.Operation, error)
}

// operationVersion is the api-version in the links to operations.
const operationVersion = "2025-12-03"

// operations is the UUID namespace of operation ids, which derive from request ids.
var operations = uuid.MustParse("6f7b2c0e-0d0e-4e5a-9a52-0b0b6c1f7c11")

// started describes the operation that a write starts. A request that is retried on a new leader gets the same
// operation id, because it may get the result of its first run.
func (r *request) started(kind gallery.OperationKind, path string, location gallery.RegionName) *gallery.OperationStart {
	id := uuid.New()
	if given := r.Header.Get(v1.RequestIDHeader); given != "" {
		id = uuid.NewSHA1(operations, []byte(resource.CallerOf(r.Context()).Principal+"/"+given))
	}
	return &gallery.OperationStart{
		ID:           gallery.OperationID(id.String()),
		Subscription: r.sub(),
		Location:     location,
		Kind:         kind,
		Resource:     path,
	}
}

// operationURL returns the URL for polling an operation. Clients require it to be absolute.
func (r *request) operationURL(id gallery.OperationID, location gallery.RegionName) string {
	location = cmp.Or(location, "global")
	return r.base() + "/subscriptions/" + string(r.sub()) + "/providers/Microsoft.Compute/locations/" +
		string(location) + "/capsOperations/" + string(id) + "?api-version=" + operationVersion
}

// accepted adds an operation's URLs to a response. The first poll is due after 1 second, which suits metadata writes.
// For replication, the operation's own responses give longer Retry-After values.
func (r *request) accepted(a answer, id gallery.OperationID, location gallery.RegionName) answer {
	if id == "" || r.dryRun {
		return a
	}
	a.operation = id
	link := r.operationURL(id, location)
	a = a.with("Azure-AsyncOperation", link).with("Retry-After", "1")
	if r.Method == http.MethodDelete || r.Method == http.MethodPost {
		a = a.with("Location", link+"&monitor=true")
	}
	return a
}

// operationBody is an operation as clients poll it.
type operationBody struct {
	ID       string           `json:"id"`
	Name     string           `json:"name"`
	Status   string           `json:"status"`
	Started  string           `json:"startTime"`
	Ended    string           `json:"endTime,omitempty"`
	Percent  float64          `json:"percentComplete"`
	Error    *fault.Fault     `json:"error,omitempty"`
	Resource string           `json:"resourceId,omitempty"`
	Details  string           `json:"details,omitempty"`
	Regions  []map[string]any `json:"regions,omitempty"` // an extension: the replicas, as in $expand=ReplicationStatus
}

// getOperation returns an operation. Any node can serve it. The caller must have started the operation, or have the
// right to read the subscription's operations.
func (h *handler) getOperation(r *request) (answer, error) {
	op, err := h.o.Services.Resources.Operation(r.Context(), r.sub(), gallery.OperationID(r.vars["operation"]))
	if err != nil {
		return answer{}, fault.New(fault.NotFound, "The operation '%s' was not found.", r.vars["operation"])
	}
	if !h.o.Access.Is(r.Context(), op.Principal) {
		const action = "Microsoft.Compute/locations/capsOperations/read"
		if err := h.o.Access.Check(r.Context(), action, "/subscriptions/"+string(r.sub())); err != nil {
			return answer{}, err
		}
	}
	if r.URL.Query().Get("monitor") == "true" {
		return r.monitor(op)
	}
	return ok(h.operationBody(r, op)).with("Retry-After", retryAfter(op, h.o.Clock.Now())), nil
}

func (h *handler) operationBody(r *request, op resource.Operation) operationBody {
	b := operationBody{
		ID:       r.path,
		Name:     string(op.ID),
		Status:   string(op.Status),
		Started:  stamp(op.Started),
		Resource: op.Resource,
		Percent:  100,
	}
	if op.Status == gallery.OperationInProgress {
		b.Percent = float64(percent(op))
		b.Details = strings.TrimSpace(op.Warning + " " + op.Note)
		b.Regions = regionRows(op.Regions, nil, h.o.Clock.Now())
		return b
	}
	b.Ended = stamp(op.Ended)
	b.Details = op.Warning
	if op.Status == gallery.OperationFailed {
		b.Error = operationFault(op.Operation)
	}
	return b
}

// monitor serves the Location form of an operation: 202 while it runs, then 200 or its error.
func (r *request) monitor(op resource.Operation) (answer, error) {
	switch op.Status {
	case gallery.OperationInProgress:
		return r.accepted(empty(http.StatusAccepted), op.ID, op.Location).
			with("Location", r.operationURL(op.ID, op.Location)+"&monitor=true").
			with("Retry-After", retryAfter(op, r.h.o.Clock.Now())), nil
	case gallery.OperationFailed:
		return answer{}, operationFault(op.Operation)
	}
	if op.Sharing != nil {
		return ok(showSharingUpdate(op.Sharing)), nil
	}
	if len(op.Result) > 0 {
		return ok(jsonText(op.Result)), nil
	}
	return empty(http.StatusOK), nil
}

func operationFault(op gallery.Operation) *fault.Fault {
	f := &fault.Fault{Code: cmp.Or(fault.Code(op.Code), fault.Conflict), Message: op.Message}
	for _, d := range op.Details {
		message := failuretext.RecordedCause(d.Message)
		f.Details = append(f.Details, &fault.Fault{Code: fault.Code(d.Code), Message: message, Target: d.Target})
	}
	return f
}

// retryAfter returns the Retry-After value for a client that polls an operation. It grows with the operation's age,
// from 1 s for metadata writes to 5 s for long replications.
func retryAfter(o resource.Operation, now time.Time) string {
	switch age := now.Sub(o.Started); {
	case age < 20*time.Second:
		return "1"
	case age < 2*time.Minute:
		return "2"
	}
	return "5"
}

// stamp formats a time as Azure does, always with a zone.
func stamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.0000000+00:00") }

// percent returns an operation's progress, averaged over its regions.
func percent(o resource.Operation) int {
	if len(o.Regions) == 0 {
		return 0
	}
	sum := 0
	for _, s := range o.Regions {
		sum += s.Progress
	}
	return sum / len(o.Regions)
}

func seconds(d time.Duration) string { return strconv.Itoa(int(d.Round(time.Second) / time.Second)) }
