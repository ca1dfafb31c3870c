package azure

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/azure/armid"
	"loggia/api/azure/deploy"
	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/azure/template"
	"loggia/api/resource"
	"loggia/gallery"
)

// deploymentInput is the content of gallery.Deployment.Input: all that a leader needs to run the deployment.
type deploymentInput struct {
	Body      string             `json:"body"` // of the PUT request
	Seed      string             `json:"seed"`
	Principal authn.Principal    `json:"principal"`
	Region    gallery.RegionName `json:"region"`
	Origin    gallery.Origin     `json:"origin"`
	Endpoint  string             `json:"endpoint,omitempty"`
}

func (in deploymentInput) request(d gallery.Deployment) (deploy.Request, error) {
	body, err := template.Parse([]byte(in.Body))
	if err != nil {
		return deploy.Request{}, err
	}
	r, err := decodeDeployment(body)
	r.Target.Subscription = string(d.Ref.Group.Subscription)
	r.Target.Group = string(d.Ref.Group.Group)
	r.Target.Name = d.Ref.Name
	if d.Ref.AtSubscription() {
		r.Target.Location = string(gallery.NormalizeRegion(template.GetText(body, "location")))
	}
	r.Caller = template.Caller{
		ObjectID: string(in.Principal.ID),
		TenantID: string(in.Principal.Tenant),
		Name:     in.Principal.Name,
		Endpoint: in.Endpoint,
	}
	r.Seed = in.Seed
	r.Time = d.Started
	return r, err
}

func (h *handler) logDeploymentError(ref gallery.DeploymentRef) func(string) {
	return func(message string) { h.o.Log.Error("deployment failed", "deployment", ref.Scope(), "error", message) }
}

// RunDeployment runs a stored deployment as the principal that started it, and stores the outcome.
// After an error the deployment is still running, and the call can be repeated on any leader.
func (g *Registry) RunDeployment(ctx context.Context, row gallery.Deployment) error {
	service := g.h.o.Services.Deployments
	packed, err := service.DeploymentInput(ctx, row)
	if err != nil {
		return err
	}
	var input deploymentInput
	if err := unpackJSON(packed, &input); err != nil {
		return err
	}
	asCaller := resource.WithCaller(authn.With(audit.WithOrigin(ctx, input.Origin), input.Principal), resource.Caller{Region: input.Region})
	size := max(len(input.Body), min(unpackedSize(row.Report), maxReportSize))
	input.Body = "" // a queued run keeps only the compressed input
	memory := reservation{budget: g.h.o.TemplateMemory, forRun: true}
	defer memory.release()
	return memory.evaluate(asCaller, size, func(asCaller context.Context, reserve func(int) error) error {
		return g.runDeployment(ctx, asCaller, row, packed, reserve)
	})
}

func (g *Registry) runDeployment(ctx, asCaller context.Context, row gallery.Deployment, packed []byte, reserve func(int) error) error {
	service := g.h.o.Services.Deployments
	d, err := openDeployment(row)
	if err != nil {
		return err
	}
	var input deploymentInput
	if err := unpackJSON(packed, &input); err != nil {
		return err
	}
	request, err := input.request(row)
	if err != nil {
		return err
	}
	save := func(report deploy.Report) error {
		d.setReport(report)
		return service.ReportDeployment(ctx, d.Deployment)
	}
	request.Reserve = reserve
	report, err := deploy.Run(asCaller, deploymentARM{g}, request, save, g.h.logDeploymentError(row.Ref))
	if err != nil {
		return err
	}
	d.State = gallery.DeploymentSucceeded
	if report.Error != nil {
		d.State = gallery.DeploymentFailed
	}
	return save(report)
}

// setReport encodes a report. One that is too large loses its last operations; if that is not enough, the run fails.
func (d *deployment) setReport(report deploy.Report) {
	for {
		d.record.Report = report
		d.Report = packJSON(d.record)
		if len(d.Report) <= gallery.MaxDeploymentDocument && unpackedSize(d.Report) <= maxReportSize {
			return
		}
		if n := len(report.Operations); n > 0 {
			report.Operations = report.Operations[:n/2]
			continue
		}
		d.State = gallery.DeploymentFailed
		report = deploy.Report{Error: fault.At(fault.DeploymentFailed, "outputs",
			"The parameters and outputs exceed %d MiB, or %d KiB after compression.", maxReportSize>>20, gallery.MaxDeploymentDocument>>10)}
	}
}

// deploymentARM implements deploy.ARM on the leader.
type deploymentARM struct{ *Registry }

// Get returns a list with all of its pages.
func (a deploymentARM) Get(ctx context.Context, id, apiVersion string) (schema.Tree, error) {
	return a.getWhole(ctx, Call{Method: http.MethodGet, ID: id, APIVersion: apiVersion, OnLeader: true})
}

func (a deploymentARM) List(ctx context.Context, groupID string) (ids []string, err error) {
	call := Call{Method: http.MethodGet, ID: groupID + "/resources", APIVersion: operationVersion, OnLeader: true, WholeList: true}
	list, err := a.getWhole(ctx, call)
	for _, entry := range objects(list, "value") {
		ids = append(ids, text(entry, "id"))
	}
	return ids, err
}

// getWhole reads a resource or a list. It joins the pages of a list.
func (a deploymentARM) getWhole(ctx context.Context, call Call) (schema.Tree, error) {
	var earlier []any
	for {
		result, err := a.Do(ctx, call)
		if err != nil {
			return nil, err
		}
		if rows, isList := result.Body["value"].([]any); isList {
			earlier = append(earlier, rows...)
			result.Body["value"] = earlier
		}
		next, err := url.Parse(text(result.Body, "nextLink"))
		if err != nil || next.RawQuery == "" {
			return result.Body, err
		}
		call.Query = next.Query()
	}
}

// audited returns the context for a write. Defer done, which logs a refusal that did not come from apply.
func (a deploymentARM) audited(ctx context.Context, method, id string, err *error) (_ context.Context, done func()) {
	origin := audit.OriginOf(ctx)
	origin.Method = method
	parsed, _ := armid.ParseID(id) // the write reports an invalid id
	operation := parsed.Type() + "/write"
	if method == http.MethodDelete {
		operation = parsed.Type() + "/delete"
	}
	ctx, failed := audit.InProcess(audit.WithOrigin(ctx, origin), operation, id, a.h.o.Record)
	return ctx, func() {
		if *err == nil {
			return
		}
		if code := toFault(*err).Code; code.Status() < http.StatusInternalServerError { // others are retried
			failed(code.Status(), string(code))
		}
	}
}

// DryRun precedes every PUT of a running deployment, so its refusal is logged as that of the write.
func (a deploymentARM) DryRun(ctx context.Context, id, apiVersion string, body schema.Tree) (_ schema.Tree, _ string, err error) {
	ctx, done := a.audited(ctx, http.MethodPut, id, &err)
	defer done()
	call := Call{Method: http.MethodPut, ID: id, APIVersion: apiVersion, Body: body, DryRun: true}
	if a.Tracked(id) {
		result, err := a.Do(ctx, call)
		return result.Body, result.Warning, err
	}
	if parsed, err := armid.ParseID(id); err != nil || a.h.router.find(parsed).routes[http.MethodPut] == nil {
		return nil, "", fault.New(fault.InvalidParameter, "The resource type '%s' is not supported.", parsed.Type())
	}
	r, err := a.request(ctx, call)
	if err != nil {
		return nil, "", err
	}
	route, err := a.h.prepare(r)
	if err == nil {
		err = r.allowed(route)
	}
	if err != nil {
		return nil, "", asFault(err)
	}
	return nil, "", nil
}

// untrackedProperties names the properties of the resources that have no field table, by lower-case type.
var untrackedProperties = map[string][]string{
	"microsoft.authorization/locks":           {"level", "notes", "owners"},
	"microsoft.authorization/roledefinitions": {"roleName", "type", "description", "assignableScopes", "permissions"},
	"microsoft.authorization/roleassignments": {"roleDefinitionId", "principalId", "principalType", "scope", "description",
		"condition", "conditionVersion"},
	"microsoft.insights/diagnosticsettings": {"storageAccountId", "workspaceId", "eventHubName", "eventHubAuthorizationRuleId", "logs"},
	"microsoft.resources/tags":              {"tags"},
}

func (a deploymentARM) Unknown(id string, body schema.Tree) []string {
	parsed, _ := armid.ParseID(id) // checked when the template was loaded
	if names, ok := untrackedProperties[strings.ToLower(parsed.Type())]; ok {
		return schema.UnknownProperties(body, names...)
	}
	if k := a.h.router.resource(parsed).kind(); k != nil {
		return schema.Unknown(k.schema, body)
	}
	return nil // DryRun refuses the type
}

func (a deploymentARM) Write(ctx context.Context, method, id, apiVersion string, body schema.Tree) (_ func() (bool, error), err error) {
	ctx, done := a.audited(ctx, method, id, &err)
	defer done()
	result, err := a.Do(ctx, Call{Method: method, ID: id, APIVersion: apiVersion, Body: body})
	if err != nil {
		return nil, err
	}
	parsed, err := armid.ParseID(id)
	return func() (bool, error) {
		if result.Operation == "" {
			return true, nil
		}
		return a.Poll(ctx, parsed.Subscription(), result.Operation)
	}, err
}
