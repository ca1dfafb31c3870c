package template

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"loggia/api/azure/armid"
	"loggia/gallery"
)

// Resource is one instance of a resource declaration.
type Resource struct {
	Path                       string // JSON path of the declaration
	ID, Type, Name, APIVersion string
	Existing                   bool // only read
	Skipped                    bool // its condition is false; the ID may be empty
	DependsOn                  []*Resource
	Target                     Target // the resource's group and name

	declaration Object
	scope       scope
	owner       *Template
}

// IsDeployment reports whether the resource is a nested deployment.
func (r *Resource) IsDeployment() bool { return strings.EqualFold(r.Type, gallery.DeploymentType) }

// Deployed reports whether the deployment writes the resource.
func (r *Resource) Deployed() bool { return !r.Existing && !r.Skipped }

// directives are the properties of a declaration that are not part of the resource's body.
var directives = []string{"type", "apiversion", "name", "condition", "copy", "dependson", "resources", "scope",
	"existing", "comments", "metadata", "subscriptionid", "resourcegroup"}

// Body evaluates the body of the resource's PUT request.
func (r *Resource) Body() (_ Object, err error) {
	defer catch(&err)
	body := Object{}
	for key, value := range r.scope.measured(r.scope.expand(without(r.declaration, directives...))).(Object) {
		if lower := strings.ToLower(key); lower == "location" || lower == "tags" || lower == "properties" {
			key = lower
		}
		body[key] = value
	}
	return body, nil
}

// Nested loads the template of a nested deployment.
func (r *Resource) Nested(host Host) (_ *Template, err error) {
	defer catch(&err)
	s := r.scope.at("properties")
	properties := as[Object](s, Get(r.declaration, "properties"))
	if Get(properties, "templateLink") != nil || Get(properties, "parametersLink") != nil {
		s.fail("Linked templates and parameters are not supported. Put them inline, as Bicep does for modules.")
	}
	if mode := field[string](s, properties, "mode"); mode != "" && !strings.EqualFold(mode, r.Target.Mode) {
		s.at("mode").fail("A nested deployment must be Incremental.")
	}
	if r.owner.nesting == maxNesting {
		s.fail("Deployments are nested more than %d deep.", maxNesting)
	}
	document := Get(properties, "template")
	if typeName(document) == "string" {
		document = s.at("template").expand(document)
	}
	t := &Template{session: s.session, document: as[Object](s.at("template"), document), target: r.Target, host: host,
		basePath: s.at("template").path, nesting: r.owner.nesting + 1}
	evaluation := strings.ToLower(GetText(field[Object](s, properties, "expressionEvaluationOptions"), "scope"))
	if evaluation == "inner" || evaluation == "" && Get(r.owner.document, "languageVersion") != nil {
		t.bind(field[Object](s, properties, "parameters"))
	} else {
		t.expressions = s.at("template")
	}
	t.loadResources()
	return t, nil
}

func (t *Template) loadResources() {
	t.index = map[string][]*Resource{}
	if Get(t.document, "resources") == nil {
		t.expressions.at("resources").fail("A template must have resources. The list may be empty.")
	}
	t.addResources(t.expressions, t.document, nil)
	deployed := map[string]*Resource{}
	for _, r := range t.Resources {
		if !r.Deployed() {
			continue
		}
		if other := deployed[strings.ToLower(r.ID)]; other != nil {
			r.scope.fail("The resource '%s' is also declared at %s.", r.Name, other.Path)
		}
		deployed[strings.ToLower(r.ID)] = r
	}
	for _, r := range t.Resources {
		if !r.Skipped {
			t.link(r, deployed)
		}
	}
	t.loaded = true
}

func (t *Template) addResources(s scope, container Object, parent *Resource) {
	s = s.at("resources")
	declared := s.get(container, "resources")
	if symbolic, ok := declared.(Object); ok {
		for _, symbol := range sortedKeys(symbolic) {
			t.addDeclaration(s.at(symbol), symbolic[symbol], symbol, parent)
		}
		return
	}
	for i, declaration := range optional[[]any](s, declared) {
		t.addDeclaration(s.atIndex(i), declaration, "", parent)
	}
}

// symbolPrefix marks symbolic names in the index. They take precedence over the names of resources.
const symbolPrefix = "symbol:"

func (t *Template) addDeclaration(s scope, raw any, symbol string, parent *Resource) {
	declaration := as[Object](s, raw)
	loop := section[Object](s, declaration, "copy")
	if loop == nil {
		t.register(symbolPrefix+symbol, t.addResource(s, declaration, parent))
		return
	}
	inLoop := s.at("copy")
	name, batch := field[string](inLoop, loop, "name"), int64(maxCopies)
	if strings.EqualFold(field[string](inLoop, loop, "mode"), "serial") {
		batch = max(field[int64](inLoop, loop, "batchSize"), 1)
	}
	var instances []*Resource
	for i := range inLoop.loopCount(loop) {
		inner := s
		inner.loops = &binding{"", i, &binding{name, i, s.loops}}
		r := t.addResource(inner, declaration, parent)
		if start := i - i%batch; start > 0 {
			r.DependsOn = slices.Clone(instances[start-batch : start])
		}
		t.register(fmt.Sprintf("%s%s[%d]", symbolPrefix, symbol, i), r)
		instances = append(instances, r)
	}
	t.register(name, instances...)
	t.register(symbolPrefix+symbol, instances...)
}

func (t *Template) register(name string, resources ...*Resource) {
	t.root().charge(len(name))
	name = strings.ToLower(name)
	t.index[name] = append(t.index[name], resources...)
}

func (t *Template) addResource(s scope, declaration Object, parent *Resource) *Resource {
	if t.session.resources++; t.session.resources > maxResources {
		s.fail("The deployment has more than %d resources.", maxResources)
	}
	r := &Resource{Path: s.path, declaration: declaration, scope: s, owner: t,
		Skipped: !s.condition(declaration), Existing: field[bool](s, declaration, "existing")}
	// A skipped resource often has no valid name.
	if err := t.identify(r, parent); err != nil && !r.Skipped {
		throw(err)
	}
	t.Resources = append(t.Resources, r)
	t.addResources(s, declaration, r)
	return r
}

// identify computes the id of a resource and adds it to the index.
func (t *Template) identify(r, parent *Resource) (err error) {
	defer catch(&err)
	s := r.scope
	text := func(name string, required bool) string {
		value := field[string](s, r.declaration, name)
		if value == "" && required {
			s.at(name).fail("The property is required.")
		} else if s.session.holdsSecret(value) {
			s.at(name).fail("The value comes from a secure parameter, but resource ids are logged. Use a plain parameter.")
		}
		return value
	}
	r.Type, r.Name, r.APIVersion = text("type", true), text("name", true), text("apiVersion", true)
	if namespace, _, _ := strings.Cut(r.Type, "/"); parent != nil && !strings.Contains(namespace, ".") {
		r.Type, r.Name = parent.Type+"/"+r.Type, parent.Name+"/"+r.Name
	}
	r.Target = Target{Subscription: cmp.Or(text("subscriptionId", false), t.target.Subscription),
		Group: cmp.Or(text("resourceGroup", false), t.target.Group), Name: r.Name, Mode: "Incremental"}
	base := text("scope", false)
	if r.IsDeployment() && (base != "" || Get(r.declaration, "subscriptionId") != nil && Get(r.declaration, "resourceGroup") == nil) {
		s.fail("A nested deployment must target a resource group.")
	}
	if base == "" {
		base = r.Target.GroupID()
	} else if base[0] != '/' {
		base = r.Target.GroupID() + "/providers/" + base
	}
	relative := s.at("name").relativeID(r.Type, r.Name)
	id, err := armid.ParseID(base + "/providers/" + relative)
	if err != nil {
		s.at("name").fail("'%.200s' does not give a valid resource id: %v.", r.Name, err)
	}
	names := []string{id.String(), relative, r.Type + "/" + r.Name, r.Name, id.Name()}
	for _, name := range slices.Compact(names) {
		t.register(name, r)
	}
	r.ID, r.Type = id.String(), id.Type()
	return nil
}

// link resolves dependsOn. A resource also waits for the resources that contain it.
func (t *Template) link(r *Resource, deployed map[string]*Resource) {
	seen := map[*Resource]bool{nil: true, r: true}
	add := func(other *Resource) {
		if r.scope.charge(1); !seen[other] {
			seen[other], r.DependsOn = true, append(r.DependsOn, other)
		}
	}
	for i, entry := range field[[]any](r.scope, r.declaration, "dependsOn") {
		s := r.scope.at("dependsOn").atIndex(i)
		for _, name := range allAs[string](s, wrapInArray(entry)) {
			for _, other := range t.find(s, name) {
				add(other)
			}
		}
	}
	for id := strings.ToLower(r.ID); id != ""; id = id[:strings.LastIndexByte(id, '/')] {
		add(deployed[id])
	}
}

func (t *Template) find(s scope, name string) []*Resource {
	for _, key := range []string{symbolPrefix + name, name} {
		if resources, ok := t.index[strings.ToLower(key)]; ok && name != "" {
			return resources
		}
	}
	s.fail("The resource '%.300s' is not declared in the template.", name)
	return nil
}

// named finds the resources that a function refers to.
func (s scope) named(name string) []*Resource {
	s.requireLoaded()
	return s.find(s, name)
}
