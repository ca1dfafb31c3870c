package azure

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"loggia/api/audit"
	"loggia/api/authn"
	"loggia/api/azure/deploy"
	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/azure/template"
	"loggia/api/resource"
	"loggia/api/respond"
	"loggia/gallery"
)

type deploymentService interface {
	Deployments(context.Context, gallery.GroupRef) []gallery.Deployment
	Deployment(context.Context, gallery.DeploymentRef) (gallery.Deployment, error)
	DeploymentInput(gallery.Deployment) ([]byte, error)
	StartDeployment(context.Context, gallery.Deployment) error
	ReportDeployment(context.Context, gallery.Deployment) error
	CancelDeployment(context.Context, gallery.DeploymentRef) error
	DeleteDeployment(context.Context, gallery.DeploymentRef) error
}

const (
	deploymentsPath = groupPath + "/providers/" + gallery.DeploymentType
	deploymentPath  = deploymentsPath + "/{deployment}"
	// The SDKs list operations without the provider.
	shortDeploymentPath = groupPath + "/deployments/{deployment}"
)

func (h *handler) deploymentRoutes() []route {
	get, post := http.MethodGet, http.MethodPost
	routes := []route{
		{method: get, path: deploymentsPath, action: "read", do: h.listDeployments},
		{method: get, path: deploymentPath, action: "read", do: h.withDeployment(getDeployment)},
		{method: http.MethodHead, path: deploymentPath, action: "read", do: h.withDeployment(headDeployment)},
		{method: http.MethodPut, path: deploymentPath, action: "write", write: true, do: h.withPlan(h.putDeployment)},
		{method: http.MethodDelete, path: deploymentPath, action: "delete", write: true, do: h.deleteDeployment},
		{method: post, path: deploymentPath + "/validate", action: "validate/action", write: true, do: h.withPlan(h.validateDeployment)},
		{method: post, path: deploymentPath + "/whatIf", action: "whatIf/action", write: true, do: h.withPlan(h.whatIf)},
		{method: post, path: deploymentPath + "/cancel", action: "cancel/action", write: true, do: h.withDeployment(h.cancelDeployment)},
		{method: post, path: deploymentPath + "/exportTemplate", action: "exportTemplate/action", do: h.withDeployment(exportTemplate)},
		{method: get, path: deploymentPath + "/operationStatuses/{run}", action: "operationstatuses/read", do: h.withDeployment(deploymentStatus)},
	}
	for _, path := range []string{deploymentPath, shortDeploymentPath} {
		for _, suffix := range []string{"/operations", "/operations/{operation}"} {
			routes = append(routes, route{method: get, path: path + suffix, action: "operations/read",
				scope: func(r *request) string { return r.deploymentRef().Scope() }, do: h.withDeployment(deploymentOperations)})
		}
	}
	for i := range routes {
		routes[i].action = gallery.DeploymentType + "/" + routes[i].action
	}
	return routes
}

func (r *request) deploymentRef() gallery.DeploymentRef {
	return gallery.DeploymentRef{Group: r.group(), Name: r.vars["deployment"]}
}

// withDeployment loads the deployment of the path for a handler.
func (h *handler) withDeployment(serve func(*request, deployment) (answer, error)) func(*request) (answer, error) {
	return func(r *request) (answer, error) {
		if err := h.inGroup(r); err != nil {
			return answer{}, err
		}
		row, err := h.o.Services.Deployments.Deployment(r.Context(), r.deploymentRef())
		if err != nil {
			return answer{}, fault.New(fault.DeploymentNotFound, "Deployment '%s' could not be found.", r.vars["deployment"])
		}
		slot, err := h.reserveMemory(r.Context(), reportMemory(row))
		if err != nil {
			return answer{}, err
		}
		defer slot.Release()
		d, err := openDeployment(row)
		if err != nil {
			return answer{}, err
		}
		return serve(r, d)
	}
}

func getDeployment(r *request, d deployment) (answer, error) { return ok(d.showTo(r)), nil }

func headDeployment(*request, deployment) (answer, error) { return empty(http.StatusNoContent), nil }

func exportTemplate(_ *request, d deployment) (answer, error) {
	var document json.RawMessage // decoding it would take many times its size
	err := unpackJSON(d.Template, &document)
	return ok(schema.Tree{"template": document}), err
}

func (h *handler) cancelDeployment(r *request, d deployment) (answer, error) {
	return empty(http.StatusNoContent), h.o.Services.Deployments.CancelDeployment(r.Context(), d.Ref)
}

func (h *handler) deleteDeployment(r *request) (answer, error) {
	if err := h.o.Services.Deployments.DeleteDeployment(r.Context(), r.deploymentRef()); err != nil && !errors.Is(err, gallery.ErrNotFound) {
		return answer{}, err
	}
	return empty(http.StatusNoContent), nil
}

var deploymentFilter = regexp.MustCompile(`(?i)^\s*(?:provisioningState\s+eq\s+'(\w+)'\s*)?$`)

func (h *handler) listDeployments(r *request) (answer, error) {
	if err := h.inGroup(r); err != nil {
		return answer{}, err
	}
	filter := deploymentFilter.FindStringSubmatch(r.URL.Query().Get("$filter"))
	if filter == nil {
		return answer{}, fault.At(fault.InvalidFilter, "$filter", "The only supported filter is provisioningState eq 'STATE'.")
	}
	rows := slices.DeleteFunc(h.o.Services.Deployments.Deployments(r.Context(), r.group()), func(d gallery.Deployment) bool {
		return filter[1] != "" && !strings.EqualFold(filter[1], string(d.State))
	})
	after, err := skipToken(r.URL.Query())
	if err != nil {
		return answer{}, err
	}
	// Reports can be large, so a page is also limited by size.
	out, size := page{Value: []any{}}, 0
	for _, row := range rows {
		name := strings.ToLower(row.Ref.Name)
		if name <= after {
			continue
		}
		if len(out.Value) == pageSize || size > template.MaxSize {
			out.NextLink = r.nextLink(after)
			break
		}
		slot, err := h.reserveMemory(r.Context(), reportMemory(row))
		if err != nil {
			return answer{}, err
		}
		d, err := openDeployment(row)
		encoded := template.Encode(d.showTo(r))
		if slot.Release(); err != nil {
			return answer{}, err
		}
		out.Value, size, after = append(out.Value, jsonText(encoded)), size+len(encoded), name
	}
	return ok(out), nil
}

func readDeploymentBody(r *request) ([]byte, error) {
	data, err := io.ReadAll(respond.Body(r.w, r.Request, template.MaxSize))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		return nil, fault.New(fault.RequestTooLarge, "The template and its parameters are larger than %d bytes.", template.MaxSize)
	} else if err != nil {
		return nil, fault.New(fault.InvalidRequestContent, "The request body is incomplete.")
	}
	// The Azure CLI appends "}}" to the text of the file, whose last line may be a comment.
	if head, found := bytes.CutSuffix(data, []byte("}}")); found {
		data = append(head, "\n}}"...)
	}
	return data, nil
}

// decodeDeployment checks the parts of a request body that are outside the template.
func decodeDeployment(body template.Object) (in deploy.Request, err error) {
	properties := template.Get(body, "properties")
	refuse := func(name, message string) (deploy.Request, error) {
		return in, fault.At(fault.InvalidParameter, "properties."+name, "%s", message)
	}
	for _, name := range []string{"templateLink", "parametersLink"} {
		if template.Get(properties, name) != nil {
			return refuse(name, "Links are not supported. Download the file and send its contents.")
		}
	}
	if template.Get(properties, "onErrorDeployment") != nil {
		return refuse("onErrorDeployment", "Rollback on error is not supported. Deploy the earlier template again instead.")
	}
	if level := template.GetText(properties, "debugSetting", "detailLevel"); level != "" && !strings.EqualFold(level, "none") {
		return refuse("debugSetting", "Request and response contents are never logged. Use the detail level 'none'.")
	}
	switch strings.ToLower(template.GetText(properties, "mode")) {
	case "incremental":
		in.Target.Mode = deploy.Incremental
	case "complete":
		in.Target.Mode = deploy.Complete
	default:
		return refuse("mode", "The mode must be Incremental or Complete.")
	}
	var valid bool
	if in.Template, valid = template.Get(properties, "template").(template.Object); !valid {
		return refuse("template", "The template is required and must be an object.")
	}
	parameters := template.Get(properties, "parameters")
	if in.Parameters, valid = parameters.(template.Object); !valid && parameters != nil {
		return refuse("parameters", "The parameters must be an object.")
	}
	return in, nil
}

// plannedDeployment is a request that has passed validation.
type plannedDeployment struct {
	deployment
	body  template.Object
	input deploymentInput
	plan  deploy.Plan
}

// withPlan validates the deployment in a request for a handler, within the node's memory budget.
func (h *handler) withPlan(serve func(*request, plannedDeployment) (answer, error)) func(*request) (answer, error) {
	return func(r *request) (a answer, err error) {
		data, err := readDeploymentBody(r)
		if err != nil {
			return a, err
		}
		err = h.evaluate(r.Context(), len(data), func(ctx context.Context, reserve func(int) error) error {
			p, err := h.planDeployment(ctx, r, data, reserve)
			if err = cmp.Or(ctx.Err(), err); err == nil {
				a, err = serve(r, p)
			}
			return err
		})
		return a, err
	}
}

func (h *handler) planDeployment(ctx context.Context, r *request, data []byte, reserve func(int) error) (p plannedDeployment, err error) {
	group, err := h.o.Services.Resources.Group(ctx, r.group())
	if err != nil {
		return p, cmp.Or(h.inGroup(r), err)
	}
	p.Ref, p.Started = gallery.DeploymentRef{Group: group.Ref, Name: r.vars["deployment"]}, h.o.Now()
	if err := p.Ref.Validate(); err != nil {
		return p, invalidName(err)
	}
	if p.body, err = template.Parse(data); err != nil {
		return p, err
	}
	tagged, err := schema.Decode(schema.ResourceGroup, r.version, []byte(template.Encode(schema.Tree{"tags": template.Get(p.body, "tags")})))
	if err != nil {
		return p, err
	}
	p.input = deploymentInput{Body: template.Encode(p.body), Seed: rand.Text(), Origin: audit.OriginOf(ctx),
		Region: resource.CallerOf(ctx).Region, Endpoint: r.base()}
	p.input.Principal, _ = authn.From(ctx)
	p.input.Principal.Until = time.Time{} // replication can outlast the token
	in, err := p.input.request(p.Deployment)
	if err != nil {
		return p, err
	}
	in.Reserve = reserve
	p.plan, err = deploy.Preview(ctx, deploymentARM{&Registry{h}}, in, h.logDeploymentError(p.Ref))
	p.Updated, p.Run = p.Started, gallery.OperationID(uuid.NewString())
	p.record = deploymentRecord{Mode: in.Target.Mode, Tags: tags(tagged), CorrelationID: p.input.Origin.CorrelationID,
		Report: deploy.Report{Parameters: p.plan.Parameters}}
	if p.Report = packJSON(p.record); err == nil && unpackedSize(p.Report) > maxReportSize {
		err = fault.At(fault.InvalidTemplate, "parameters", "The values of the parameters exceed %d MiB. Make them smaller.", maxReportSize>>20)
	}
	return p, err
}

func (h *handler) putDeployment(r *request, p plannedDeployment) (answer, error) {
	status := http.StatusOK
	if _, err := h.o.Services.Deployments.Deployment(r.Context(), p.Ref); err != nil {
		status = http.StatusCreated
	}
	p.Template, p.Input = packJSON(p.plan.Template), packJSON(p.input)
	if err := h.o.Services.Deployments.StartDeployment(r.Context(), p.Deployment); err != nil {
		return answer{}, err
	}
	// A repeated request has started no new run, so the id is read back.
	stored, err := h.o.Services.Deployments.Deployment(r.Context(), p.Ref)
	p.State = gallery.DeploymentRunning
	link := r.base() + p.Ref.Scope() + "/operationStatuses/" + string(stored.Run) + "?api-version=" + string(r.version)
	return answer{status: status, body: p.show()}.with("Azure-AsyncOperation", link).with("Retry-After", "1"), err
}

func (h *handler) validateDeployment(r *request, p plannedDeployment) (answer, error) {
	p.State, p.record.Operations = gallery.DeploymentSucceeded, p.plan.Operations
	out := p.show()
	properties := members(out, "properties")
	properties["validatedResources"] = properties["outputResources"]
	delete(properties, "outputResources")
	return ok(out), nil
}

func (h *handler) whatIf(r *request, p plannedDeployment) (answer, error) {
	changes := append([]deploy.Change{}, p.plan.Changes...)
	if strings.EqualFold(template.GetText(p.body, "properties", "whatIfSettings", "resultFormat"), "ResourceIdOnly") {
		for i, c := range changes {
			changes[i] = deploy.Change{ID: c.ID, Type: c.Type}
		}
	}
	return ok(schema.Tree{"status": "Succeeded", "properties": schema.Tree{"changes": changes}}), nil
}
