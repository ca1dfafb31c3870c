package azure

import (
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"loggia/api/azure/armid"
	"loggia/api/azure/fault"
	"loggia/api/azure/schema"
	"loggia/api/azure/template"
	"loggia/internal/printable"
)

const (
	maxExported = 500 // resources; each can need a parameter
	// exportMemory covers a template of the largest size and the resource that exceeds it.
	exportMemory = (template.MaxSize + maxBody) * decodedSizeFactor
)

// exportOptions are the options of ARM's export request.
type exportOptions struct{ defaults, comments, literalNames bool }

func parseExportOptions(list string) (o exportOptions, err error) {
	for option := range strings.SplitSeq(list, ",") {
		switch strings.ToLower(strings.TrimSpace(option)) {
		case "":
		case "includeparameterdefaultvalue":
			o.defaults = true
		case "includecomments":
			o.comments = true
		case "skipresourcenameparameterization", "skipallparameterization":
			o.literalNames = true
		default:
			return o, fault.At(fault.InvalidParameter, "options", "The option '%.100s' is unknown. Use IncludeParameterDefaultValue, "+
				"IncludeComments, SkipResourceNameParameterization or SkipAllParameterization.", option)
		}
	}
	return o, nil
}

func (h *handler) groupExportRoute() route {
	return route{
		method: http.MethodPost,
		path:   groupPath + "/exportTemplate",
		action: groupAction + "/resources/read",
		large:  true,
		do:     h.exportGroup,
	}
}

// exportGroup returns a template of the resources in a group that the caller may read.
func (h *handler) exportGroup(r *request) (answer, error) {
	var in struct {
		Resources             []string
		Options, OutputFormat string
	}
	if err := decodeBody(r, &in); err != nil {
		return answer{}, err
	}
	if in.OutputFormat != "" && !strings.EqualFold(in.OutputFormat, "Json") {
		return answer{}, unsupported("outputFormat", "export JSON and convert it with 'bicep decompile'")
	}
	options, err := parseExportOptions(in.Options)
	if err != nil {
		return answer{}, err
	}

	if err := r.memory.acquire(r.Context(), exportMemory); err != nil {
		return answer{}, err
	}
	ids, err := h.selectForExport(r, in.Resources)
	if err != nil {
		return answer{}, err
	}

	e := &groupExport{exportOptions: options, parameters: schema.Tree{}, byID: map[string]*exportedResource{}}
	tooLarge := fault.At(fault.InvalidParameter, "resources", "The template would exceed %d MiB or %d parameters. "+
		"Select fewer resources by their ids.", template.MaxSize>>20, template.MaxDeclarations)
	size := 0
	for _, id := range ids {
		x, err := h.loadForExport(r, id)
		if err != nil {
			e.warn(id, "The resource was left out: %s", toFault(err).Message)
			continue
		}
		size += len(template.Encode(x.body))
		if size > template.MaxSize {
			return answer{}, tooLarge
		}
		e.add(x)
	}

	out := schema.Tree{"template": e.template()}
	if len(template.Encode(out)) > template.MaxSize || len(e.parameters) > template.MaxDeclarations {
		return answer{}, tooLarge
	}
	if len(e.warnings) > 0 {
		out["error"] = &fault.Fault{
			Code:    "ExportTemplateCompletedWithErrors",
			Details: e.warnings,
			Message: "The template lacks some resources or values. See the details.",
		}
	}
	return ok(out), nil
}

// selectForExport returns the ids of the wanted resources in the group, parents first.
func (h *handler) selectForExport(r *request, wanted []string) ([]string, error) {
	if err := h.inGroup(r); err != nil {
		return nil, err
	}
	if len(wanted) == 0 {
		return nil, fault.At(fault.InvalidParameter, "resources", "List the ids of the resources to export, or '*' for all.")
	}

	all := slices.Contains(wanted, "*")
	missing := map[string]bool{}
	for _, id := range wanted {
		missing[strings.ToLower(id)] = true
	}
	delete(missing, "*")

	var ids []string
	l := resourceLister{
		h: h,
		r: r,
		keep: func(g generic) bool {
			if key := strings.ToLower(g.id); r.sameGroup(g.group) == nil && (all || missing[key]) {
				ids = append(ids, g.id)
				delete(missing, key)
			}
			return false // so that the page never fills
		},
	}
	if err := l.walk(); err != nil {
		return nil, err
	}

	if len(missing) > 0 {
		return nil, fault.At(fault.InvalidParameter, "resources", "The group has no resource '%.300s' that can be exported.",
			slices.Min(slices.Collect(maps.Keys(missing))))
	}
	if len(ids) > maxExported {
		return nil, fault.At(fault.InvalidParameter, "resources",
			"An export holds at most %d resources, not %d. Select fewer by their ids.", maxExported, len(ids))
	}
	return ids, nil
}

// exportedResource is a resource with the properties that a PUT can set.
type exportedResource struct {
	id    armid.ID
	kind  schema.Kind
	body  schema.Tree
	names []string // an expression for each segment of the name
}

func (x *exportedResource) apiVersion() string {
	switch {
	case strings.HasPrefix(x.id.Type(), galleryAction):
		return "2025-12-03"
	case x.kind == schema.ManagedImage:
		return "2024-03-01"
	}
	return "2024-03-02"
}

// idExpression computes the id that the resource gets in the deployment's group.
func (x *exportedResource) idExpression() string {
	return fmt.Sprintf("resourceId(%s, %s)", quoteLiteral(x.id.Type()), strings.Join(x.names, ", "))
}

func (h *handler) loadForExport(r *request, text string) (*exportedResource, error) {
	id, err := armid.ParseID(text)
	if err != nil {
		return nil, err
	}
	one := *r
	one.id, one.match = id, h.router.resource(id)
	k := one.kind()
	if err := h.o.Access.Check(r.Context(), k.typ+"/read", text); err != nil {
		return nil, err
	}
	s, err := k.load(&one)
	if err != nil {
		return nil, err
	}
	x := &exportedResource{id: id, kind: k.schema}
	x.body, err = schema.Decode(k.schema, schema.Version(x.apiVersion()), []byte(template.Encode(s.tree)))
	return x, err
}

// groupExport builds a template.
type groupExport struct {
	exportOptions
	parameters schema.Tree
	resources  []*exportedResource
	byID       map[string]*exportedResource // in lower case
	warnings   []*fault.Fault
}

func (e *groupExport) warn(id, format string, args ...any) {
	e.warnings = append(e.warnings, fault.At(fault.InvalidParameter, id, "%s: %s", id, fmt.Sprintf(format, args...)))
}

func quoteLiteral(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }

var notInParameterName = regexp.MustCompile(`\W`)

// declare adds a parameter, and returns its name. Names are case-insensitive, and different resources can give the same one.
func (e *groupExport) declare(name string, declaration schema.Tree) string {
	name = notInParameterName.ReplaceAllString(name, "_")
	for template.Get(e.parameters, name) != nil {
		name += "_"
	}
	e.parameters[name] = declaration
	return name
}

// add names a resource. A resource directly in the group gets a parameter for its name, which its children share.
func (e *groupExport) add(x *exportedResource) {
	names := x.id.Names()
	for _, name := range names {
		x.names = append(x.names, quoteLiteral(name))
	}
	if parents := e.parentsOf(x); len(parents) > 0 {
		x.names[0] = parents[0].names[0]
	} else if len(names) == 1 && !e.literalNames {
		declaration := schema.Tree{"type": "string"}
		if e.defaults {
			declaration["defaultValue"] = names[0]
		}
		x.names[0] = "parameters('" + e.declare(shortType(x.id)+"_"+names[0]+"_name", declaration) + "')"
	}
	e.resources, e.byID[strings.ToLower(x.id.String())] = append(e.resources, x), x
}

func shortType(id armid.ID) string { return strings.Split(id.Type(), "/")[1] }

func (e *groupExport) parentsOf(x *exportedResource) (parents []*exportedResource) {
	for id := strings.ToLower(x.id.String()); id != ""; id = id[:strings.LastIndexByte(id, '/')] {
		if parent := e.byID[id]; parent != nil && parent != x {
			parents = append(parents, parent)
		}
	}
	return parents
}

func (e *groupExport) template() schema.Tree {
	resources := []any{}
	for _, x := range e.resources {
		resources = append(resources, e.declaration(x))
	}
	return schema.Tree{"$schema": "https://schema.management.azure.com/schemas/2019-04-01/deploymentTemplate.json#",
		"contentVersion": "1.0.0.0", "parameters": e.parameters, "variables": schema.Tree{}, "resources": resources}
}

func (e *groupExport) declaration(x *exportedResource) schema.Tree {
	sourcePath, source := takeDataSource(x)
	c := bodyConverter{groupExport: e, resource: x, dependencies: e.parentsOf(x)}
	out := c.convert("", x.body).(schema.Tree)
	if source != "" {
		// A source is immutable, so the original itself must be deployed without one.
		always(out, sourcePath, fmt.Sprintf("[if(equals(toLower(%s), %s), null(), %s)]",
			x.idExpression(), quoteLiteral(strings.ToLower(x.id.String())), source))
	}

	out["type"] = x.id.Type()
	out["apiVersion"] = x.apiVersion()
	out["name"] = strings.Join(x.id.Names(), "/")
	if first := x.names[0]; strings.HasPrefix(first, "parameters") && len(x.names) == 1 {
		out["name"] = "[" + first + "]"
	} else if strings.HasPrefix(first, "parameters") {
		out["name"] = fmt.Sprintf("[concat(%s, %s)]", first, quoteLiteral("/"+strings.Join(x.id.Names()[1:], "/")))
	}

	var dependsOn []string
	for _, other := range c.dependencies {
		dependsOn = append(dependsOn, "["+other.idExpression()+"]")
	}
	slices.Sort(dependsOn)
	if len(dependsOn) > 0 {
		out["dependsOn"] = slices.Compact(dependsOn)
	}
	if e.comments {
		out["comments"] = "Exported from " + x.id.String()
	}
	return out
}

// takeDataSource removes the recorded source of a resource's disks, which may be gone, be a signed URL, or not exist
// after an upload. It returns where to put an expression that copies the resource itself instead.
func takeDataSource(x *exportedResource) (path, expression string) {
	original := quoteLiteral(x.id.String())
	switch x.kind {
	case schema.Snapshot, schema.ManagedDisk:
		set(x.body, creationPath, "")
		return creationPath, "createObject('createOption', 'Copy', 'sourceResourceId', " + original + ")"
	case schema.ImageVersion:
		storage := members(x.body, storagePath)
		for _, holder := range append(objects(storage, "dataDiskImages"), members(storage, "osDiskImage"), storage) {
			delete(holder, "source")
		}
		return storagePath + ".source", "createObject('id', " + original + ")"
	}
	return "", ""
}

// bodyConverter turns the body of one resource into the template language.
type bodyConverter struct {
	*groupExport
	resource     *exportedResource
	dependencies []*exportedResource
}

// signedURL matches text that holds a URL with a password, or with a query parameter that is named like a credential.
var signedURL = regexp.MustCompile(`(?is)https?://([^/\s@]*:[^/\s@]*@|.*[?&;][\w-]*(sig|signature|token|key|secret|password)=)`)

// referencePaths end the paths at which an id is needed to create the resource.
var referencePaths = []string{".diskEncryptionSetId", ".managedDisk.id", ".snapshot.id"}

func (c *bodyConverter) convert(path string, value any) any {
	switch v := value.(type) {
	case schema.Tree:
		out := schema.Tree{}
		for _, key := range slices.Sorted(maps.Keys(v)) {
			out[template.Escape(key)] = c.convert(strings.TrimPrefix(path+"."+key, "."), v[key])
		}
		return out
	case []any:
		out := make([]any, len(v))
		for i := range v {
			out[i] = c.convert(path, v[i])
		}
		return out
	case string:
		return c.convertText(path, v)
	}
	return value
}

func (c *bodyConverter) convertText(path, text string) string {
	isReference := strings.HasPrefix(path, "properties.") &&
		slices.ContainsFunc(referencePaths, func(suffix string) bool { return strings.HasSuffix(path, suffix) })
	if other := c.byID[strings.ToLower(text)]; isReference && other != nil {
		c.dependencies = append(c.dependencies, other)
		return "[" + other.idExpression() + "]"
	}
	isSource := slices.Contains(sourceURLs, path) && strings.Contains(text, "?")
	hasFeedSecret := printable.WithoutFeedSecrets(text) != text
	if !isSource && !hasFeedSecret && !signedURL.MatchString(text) {
		return template.Escape(text)
	}
	id := c.resource.id
	_, property := cut(path)
	name := shortType(id) + "_" + strings.Join(id.Names(), "_") + "_" + property
	declaration := schema.Tree{"type": "secureString"}
	name = c.declare(name, declaration)
	c.warn(id.String(), "%s may hold a credential. Pass its value as the parameter %s.", path, name)
	if isSource { // an existing resource keeps its source
		declaration["defaultValue"] = ""
		return fmt.Sprintf("[if(empty(parameters('%s')), null(), parameters('%[1]s'))]", name)
	}
	return "[parameters('" + name + "')]"
}
