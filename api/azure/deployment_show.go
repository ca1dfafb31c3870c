package azure

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"loggia/api/azure/armid"
	"loggia/api/azure/deploy"
	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/azure/template"
	"loggia/gallery"
)

// deployment is a stored deployment with its decoded report.
type deployment struct {
	gallery.Deployment
	record deploymentRecord
}

// deploymentRecord is the content of gallery.Deployment.Report.
type deploymentRecord struct {
	deploy.Report
	Mode          string             `json:"mode"`
	Location      gallery.RegionName `json:"location,omitempty"` // only at subscription scope
	Tags          map[string]string  `json:"tags,omitempty"`
	CorrelationID string             `json:"correlationId,omitempty"`
}

// maxReportSize limits a deploymentRecord before compression.
const maxReportSize = 2 << 20

// unpackedSize reads the size of a packed document from its gzip trailer.
func unpackedSize(packed []byte) int {
	if len(packed) < 4 {
		return 0
	}
	return int(binary.LittleEndian.Uint32(packed[len(packed)-4:]))
}

// reportMemory is the memory that openDeployment can need.
func reportMemory(row gallery.Deployment) int {
	return min(unpackedSize(row.Report), maxReportSize) * decodedSizeFactor
}

// openDeployment decodes the report, unless an earlier release stored one above the limit.
func openDeployment(row gallery.Deployment) (deployment, error) {
	d := deployment{Deployment: row}
	if unpackedSize(row.Report) > maxReportSize {
		d.record.Error = fault.New(fault.RequestTooLarge,
			"The parameters, outputs and operations exceed %d MiB and are too large to show.", maxReportSize>>20)
		return d, nil
	}
	err := unpackJSON(row.Report, &d.record)
	return d, err
}

// packJSON compresses a document of a deployment. These always encode, and writes to memory do not fail.
func packJSON(document any) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	_ = json.NewEncoder(w).Encode(document)
	_ = w.Close()
	return b.Bytes()
}

func unpackJSON(packed []byte, document any) error {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(r)
	decoder.UseNumber()
	return decoder.Decode(document)
}

func isoDuration(d time.Duration) string { return fmt.Sprintf("PT%.3fS", max(d.Seconds(), 0)) }

func showDeployedResource(text string) schema.Tree {
	id, _ := armid.ParseID(text) // checked when the template was loaded
	if id.Type() == groupAction {
		return schema.Tree{"id": text, "resourceType": "Microsoft.Resources/resourceGroups", "resourceName": id.Name()}
	}
	return schema.Tree{"id": text, "resourceType": id.Type(), "resourceName": strings.Join(id.Names(), "/")}
}

func (d deployment) show() schema.Tree {
	resources := []any{}
	dependencies := []any{}
	types := map[string][]string{}
	// Dependents come first, because Terraform deletes the resources in this order.
	for _, op := range slices.Backward(d.record.Operations) {
		entry := showDeployedResource(op.ID)
		if len(op.DependsOn) > 0 {
			var on []any
			for _, id := range op.DependsOn {
				on = append(on, showDeployedResource(id))
			}
			entry["dependsOn"], dependencies = on, append(dependencies, entry)
		}

		// A resource that failed may have existed before, so it is not this deployment's to delete.
		kind := text(entry, "resourceType")
		if op.State == gallery.DeploymentSucceeded && op.Change != deploy.Delete && kind != gallery.DeploymentType {
			namespace, name, _ := strings.Cut(kind, "/")
			resources = append(resources, schema.Tree{"id": op.ID})
			types[namespace] = append(types[namespace], name)
		}
	}

	providers := []any{}
	for _, namespace := range slices.Sorted(maps.Keys(types)) {
		var list []any
		for _, name := range slices.Compact(slices.Sorted(slices.Values(types[namespace]))) {
			list = append(list, schema.Tree{"resourceType": name})
		}
		providers = append(providers, schema.Tree{"namespace": namespace, "resourceTypes": list})
	}

	properties := schema.Tree{"provisioningState": d.State, "mode": d.record.Mode, "correlationId": d.record.CorrelationID,
		"timestamp": stamp(d.Updated), "duration": isoDuration(d.Updated.Sub(d.Started)),
		"providers": providers, "dependencies": dependencies, "outputResources": resources}
	for name, values := range map[string]schema.Tree{"parameters": d.record.Parameters, "outputs": d.record.Outputs} {
		if len(values) > 0 {
			properties[name] = values
		}
	}
	set(properties, "error", d.record.Error)
	showWarnings(properties, d.record.Warnings)
	return envelope{id: d.Ref.Scope(), name: d.Ref.Name, kind: gallery.DeploymentType, location: d.record.Location, tags: d.record.Tags}.
		on(schema.Tree{"properties": properties})
}

// showWarnings adds warnings to the properties of a deployment or a what-if result, as ARM's diagnostics.
func showWarnings(properties schema.Tree, warnings []template.Warning) {
	var diagnostics []any
	for _, w := range warnings {
		diagnostics = append(diagnostics, schema.Tree{"level": "Warning", "code": "TemplateWarning",
			"target": w.Target, "message": w.Message})
	}
	if len(diagnostics) > 0 {
		properties["diagnostics"] = diagnostics
	}
}

// showTo hides the queries of URLs from callers who may not write the deployment, as render does for its resources.
func (d deployment) showTo(r *request) schema.Tree {
	if r.h.o.Access.Check(r.Context(), gallery.DeploymentType+"/write", d.Ref.Scope()) != nil {
		stripURLQueries(d.record.Parameters)
		stripURLQueries(d.record.Outputs)
	}
	return d.show()
}

// A query can contain spaces and quotes, so it extends to the end of the string.
var urlWithQuery = regexp.MustCompile(`(?is)(https?://[^?]*)\?.*`)

// stripURLQueries removes the query of every URL in the strings and keys of a JSON value. It changes objects and arrays in place.
func stripURLQueries(value any) any {
	switch v := value.(type) {
	case string:
		return urlWithQuery.ReplaceAllString(v, "$1")
	case []any:
		for i := range v {
			v[i] = stripURLQueries(v[i])
		}
	case schema.Tree:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			element := v[name]
			delete(v, name)
			v[urlWithQuery.ReplaceAllString(name, "$1")] = stripURLQueries(element)
		}
	}
	return value
}

func deploymentStatus(r *request, d deployment) (answer, error) {
	if r.vars["run"] != string(d.Run) {
		return answer{}, fault.New(fault.DeploymentNotFound, "A later deployment named '%s' has replaced this one.", d.Ref.Name)
	}
	status := schema.Tree{"status": d.State}
	set(status, "error", d.record.Error)
	return ok(status).with("Retry-After", "1"), nil
}

// deploymentOperations serves the list of operations, or one of them.
func deploymentOperations(r *request, d deployment) (answer, error) {
	wanted, one := r.vars["operation"]
	all := []any{}
	for i, op := range d.record.Operations {
		id := fmt.Sprintf("%016X", i+1)
		if !one {
			all = append(all, d.showOperation(id, op))
		} else if strings.EqualFold(wanted, id) {
			return ok(d.showOperation(id, op)), nil
		}
	}
	if one {
		return answer{}, fault.New(fault.NotFound, "The deployment has no operation '%s'.", wanted)
	}
	return pagedAsListed(r, all)
}

func (d deployment) showOperation(id string, op deploy.Operation) schema.Tree {
	p := schema.Tree{"provisioningOperation": "Create", "provisioningState": op.State, "statusCode": "OK", "changeType": op.Change,
		"timestamp": stamp(op.Updated), "duration": isoDuration(op.Updated.Sub(op.Started)), "targetResource": showDeployedResource(op.ID)}
	if op.Change == deploy.Delete {
		p["provisioningOperation"] = "Delete"
	}
	switch {
	case op.State == gallery.DeploymentRunning:
		p["provisioningState"], p["statusCode"] = d.State, "Accepted"
	case op.Error != nil:
		p["statusCode"], p["statusMessage"] = op.Error.Code, schema.Tree{"status": op.State, "error": op.Error}
	case op.State == gallery.DeploymentFailed:
		p["statusCode"] = fault.DeploymentFailed
	case op.Warning != "":
		p["statusMessage"] = schema.Tree{"status": op.Warning}
	}
	return schema.Tree{"id": d.Ref.Scope() + "/operations/" + id, "operationId": id, "properties": p}
}
