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
	"loggia/internal/paging"
)

type deploymentService interface {
	Deployments(context.Context, gallery.GroupRef) ([]gallery.Deployment, error)
	Deployment(context.Context, gallery.DeploymentRef) (gallery.Deployment, error)
	DeploymentInput(context.Context, gallery.Deployment) ([]byte, error)
	StartDeployment(context.Context, gallery.Deployment) error
	ReportDeployment(context.Context, gallery.Deployment) error
	CancelDeployment(context.Context, gallery.DeploymentRef) error
	DeleteDeployment(context.Context, gallery.DeploymentRef) error
}

const (
	deploymentsPath = groupPath + "/providers/" + gallery.DeploymentType
	// The SDKs list operations without the provider.
	shortDeploymentPath = groupPath + "/deployments/{deployment}"

	subDeploymentsPath = subPath + "/providers/" + gallery.DeploymentType
)

func (h *handler) deploymentRoutes() []route {
	return append(h.deploymentRoutesAt(deploymentsPath, shortDeploymentPath), h.deploymentRoutesAt(subDeploymentsPath)...)
}

// deploymentRoutesAt returns the routes of one scope. The aliases of a deployment's path serve only its operations.
func (h *handler) deploymentRoutesAt(collection string, aliases ...string) []route {
	get := http.MethodGet
	post := http.MethodPost
	one := collection + "/{deployment}"
	routes := []route{
		{method: get, path: collection, action: "read", large: true, do: h.listDeployments},
		{method: get, path: one, action: "read", large: true, do: h.withDeployment(getDeployment)},
		{method: http.MethodHead, path: one, action: "read", large: true, do: h.withDeployment(headDeployment)},
		{method: http.MethodPut, path: one, action: "write", write: true, large: true, do: h.withPlan(h.putDeployment)},
		{method: http.MethodDelete, path: one, action: "delete", write: true, do: h.deleteDeployment},
		{method: post, path: one + "/validate", action: "validate/action", write: true, preview: true, large: true,
			do: h.withPlan(h.validateDeployment)},
		{method: post, path: one + "/whatIf", action: "whatIf/action", write: true, preview: true, large: true,
			do: h.withPlan(h.whatIf)},
		{method: post, path: one + "/cancel", action: "cancel/action", write: true, large: true, do: h.withDeployment(h.cancelDeployment)},
		{method: post, path: one + "/exportTemplate", action: "exportTemplate/action", large: true, do: h.withDeployment(exportTemplate)},
		{
			method: get,
			path:   one + "/operationStatuses/{run}",
			action: "operationstatuses/read",
			large:  true,
			do:     h.withDeployment(deploymentStatus),
		},
	}

	for _, path := range append(aliases, one) {
		for _, suffix := range []string{"/operations", "/operations/{operation}"} {
			routes = append(routes, route{
				method: get,
				path:   path + suffix,
				action: "operations/read",
				scope:  func(r *request) string { return r.deploymentRef().Scope() },
				large:  true,
				do:     h.withDeployment(deploymentOperations),
			})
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

// deploymentGroup returns the resource group of the path as it is stored. At subscription scope, its name is empty.
func (h *handler) deploymentGroup(r *request) (gallery.GroupRef, error) {
	if r.deploymentRef().AtSubscription() {
		return r.group(), nil
	}
	group, err := h.o.Services.Resources.Group(r.Context(), r.group())
	if err != nil {
		err = cmp.Or(h.inGroup(r), err)
	}
	return group.Ref, err
}

// withDeployment loads the deployment of the path for a handler.
func (h *handler) withDeployment(serve func(*request, deployment) (answer, error)) func(*request) (answer, error) {
	return func(r *request) (answer, error) {
		if _, err := h.deploymentGroup(r); err != nil {
			return answer{}, err
		}
		row, err := h.o.Services.Deployments.Deployment(r.Context(), r.deploymentRef())
		if err != nil {
			return answer{}, fault.New(fault.DeploymentNotFound, "Deployment '%s' could not be found.", r.vars["deployment"])
		}
		const templateCopies = 4 // that exportTemplate makes
		if err := r.memory.acquire(r.Context(), reportMemory(row)+templateCopies*unpackedSize(row.Template)); err != nil {
			return answer{}, err
		}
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
	err := h.o.Services.Deployments.DeleteDeployment(r.Context(), r.deploymentRef())
	if err != nil && !errors.Is(err, gallery.ErrNotFound) {
		return answer{}, err
	}
	return empty(http.StatusNoContent), nil
}

var deploymentFilter = regexp.MustCompile(`(?i)^\s*(?:provisioningState\s+eq\s+'(\w+)'\s*)?$`)

func (h *handler) listDeployments(r *request) (answer, error) {
	if _, err := h.deploymentGroup(r); err != nil {
		return answer{}, err
	}
	filter := deploymentFilter.FindStringSubmatch(r.URL.Query().Get("$filter"))
	if filter == nil {
		return answer{}, fault.At(fault.InvalidFilter, "$filter", "The only supported filter is provisioningState eq 'STATE'.")
	}

	rows, err := h.o.Services.Deployments.Deployments(r.Context(), r.group())
	if err != nil {
		return answer{}, err
	}
	rows = slices.DeleteFunc(rows, func(d gallery.Deployment) bool {
		return filter[1] != "" && !strings.EqualFold(filter[1], string(d.State))
	})

	after, err := skipToken(r.URL.Query())
	if err != nil {
		return answer{}, err
	}

	// Reports can be large, so a page is also limited by size.
	key := func(d gallery.Deployment) string { return strings.ToLower(d.Ref.Name) }
	pager := paging.Pager{Limit: h.pageSize}
	var shown []gallery.Deployment
	memory := 0
	for row := range paging.After(rows, key, after) {
		if memory+reportMemory(row) > maxReportSize*decodedSizeFactor {
			pager.Close()
		}
		if !pager.Add(key(row)) {
			break
		}
		shown = append(shown, row)
		memory += reportMemory(row)
	}

	if err := r.memory.acquire(r.Context(), memory); err != nil {
		return answer{}, err
	}
	values := []any{}
	for _, row := range shown {
		d, err := openDeployment(row)
		if err != nil {
			return answer{}, err
		}
		values = append(values, d.showTo(r))
	}
	return r.page(values, pager.Next()), nil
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
	in.Template, valid = template.Get(properties, "template").(template.Object)
	if !valid {
		return refuse("template", "The template is required and must be an object.")
	}
	parameters := template.Get(properties, "parameters")
	in.Parameters, valid = parameters.(template.Object)
	if !valid && parameters != nil {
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
		err = r.memory.evaluate(r.Context(), len(data), func(ctx context.Context, reserve func(int) error) error {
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
	group, err := h.deploymentGroup(r)
	if err != nil {
		return p, err
	}
	p.Ref, p.Started = gallery.DeploymentRef{Group: group, Name: r.vars["deployment"]}, h.o.Clock.Now()
	if err := p.Ref.Validate(); err != nil {
		return p, invalidName(err)
	}

	if p.body, err = template.Parse(data); err != nil {
		return p, err
	}
	tagged, err := schema.Decode(schema.ResourceGroup, r.version,
		[]byte(template.Encode(schema.Tree{"tags": template.Get(p.body, "tags")})))
	if err != nil {
		return p, err
	}

	p.input = deploymentInput{
		Body:     template.Encode(p.body),
		Seed:     rand.Text(),
		Origin:   audit.OriginOf(ctx),
		Region:   resource.CallerOf(ctx).Region,
		Endpoint: r.base(),
	}
	p.input.Principal, _ = authn.From(ctx)
	p.input.Principal.Until = time.Time{} // replication can outlast the token

	in, err := p.input.request(p.Deployment)
	if err != nil {
		return p, err
	}
	if p.Ref.AtSubscription() {
		if err := r.checkSubscriptionTarget(in.Target); err != nil {
			return p, err
		}
	}

	in.Reserve = reserve
	p.plan, err = deploy.Preview(ctx, deploymentARM{&Registry{h}}, in, h.logDeploymentError(p.Ref))
	p.Updated, p.Run = p.Started, gallery.OperationID(uuid.NewString())
	p.record = deploymentRecord{
		Mode:          in.Target.Mode,
		Location:      gallery.RegionName(in.Target.Location),
		Tags:          tags(tagged),
		CorrelationID: p.input.Origin.CorrelationID,
		Report:        deploy.Report{Parameters: p.plan.Parameters, Warnings: p.plan.Warnings},
	}
	p.Report = packJSON(p.record)
	if err == nil && unpackedSize(p.Report) > maxReportSize {
		err = fault.At(fault.InvalidTemplate, "parameters",
			"The values of the parameters exceed %d MiB. Make them smaller.", maxReportSize>>20)
	}
	return p, err
}

func (r *request) checkSubscriptionTarget(target template.Target) error {
	if target.Mode == deploy.Complete {
		return fault.At(fault.InvalidParameter, "properties.mode", "Complete mode needs a resource group. Use Incremental.")
	}
	_, err := r.location(target.Location)
	return err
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
	p.State = gallery.DeploymentSucceeded
	p.record.Operations = p.plan.Operations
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
	properties := schema.Tree{"changes": changes}
	showWarnings(properties, p.plan.Warnings)
	return ok(schema.Tree{"status": "Succeeded", "properties": properties}), nil
}
