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
	OnlyIfNotExists            bool // it is not written if it exists
	NullIfNotFound             bool // a reference to it is null if it does not exist
	DependsOn                  []*Resource
	Target                     Target // the resource's group and name

	declaration Object
	scope       scope
	owner       *Template
}

const groupType = "Microsoft.Resources/resourceGroups"

func (r *Resource) IsDeployment() bool { return strings.EqualFold(r.Type, gallery.DeploymentType) }

// Deployed reports whether the deployment writes the resource.
func (r *Resource) Deployed() bool { return !r.Existing && !r.Skipped }

// directives are the properties of a declaration that are not part of the resource's body.
var directives = []string{"type", "apiversion", "name", "condition", "copy", "dependson", "resources", "scope",
	"existing", "comments", "metadata", "subscriptionid", "resourcegroup", "@options"}

// Body evaluates the body of the resource's PUT request.
func (r *Resource) Body() (_ Object, err error) {
	defer catch(&err)
	s := r.scope
	s.resource = r
	evaluated := s.measured(s.expand(without(r.declaration, directives...)))
	if holdsSecret(evaluated) {
		r.scope.session.secretBodies[strings.ToLower(r.ID)] = evaluated
		r.scope.rememberBody(evaluated, false)
	}
	body := Object{}
	for key, value := range Reveal(evaluated).(Object) {
		if lower := strings.ToLower(key); lower == "location" || lower == "tags" || lower == "properties" {
			key = lower
		}
		body[key] = value
	}
	return body, nil
}

// checkSpellings refuses an object that has one property name in two letter cases.
func (s scope) checkSpellings(o Object) {
	seen := make(map[string]string, len(o))
	for _, key := range sortedKeys(o) {
		s.charge(elementCost + len(key))
		if other, twice := seen[strings.ToLower(key)]; twice {
			s.at(key).fail("The property is also given as '%.100s'. Names are case-insensitive; remove one.", other)
		}
		seen[strings.ToLower(key)] = key
	}
}

// Nested loads the template of a nested deployment.
func (r *Resource) Nested(host Host) (_ *Template, err error) {
	defer catch(&err)
	s := r.scope.at("properties")
	properties := as[Object](s, Get(r.declaration, "properties"))
	if Get(properties, "templateLink") != nil || Get(properties, "parametersLink") != nil {
		s.fail("Linked templates and parameters are not supported. Put them inline, as Bicep does for modules.")
	}
	r.scope.warnOfOthers(without(r.declaration, directives...), "properties", "location", "tags")
	s.warnOfOthers(properties, "template", "parameters", "mode", "expressionevaluationoptions")
	if mode := field[string](s, properties, "mode"); mode != "" && !strings.EqualFold(mode, r.Target.Mode) {
		s.at("mode").fail("A nested deployment must be Incremental.")
	}
	if r.owner.nesting == maxNesting {
		s.fail("Deployments are nested more than %d deep.", maxNesting)
	}

	document := Get(properties, "template")
	computed := typeName(document) == "string"
	if computed {
		document = s.at("template").expand(document)
		if holdsSecret(document) {
			s.at("template").fail("The template is computed from a secure value. Pass that value as a parameter instead.")
		}
	}

	t := &Template{
		session:  s.session,
		document: as[Object](s.at("template"), document),
		target:   r.Target,
		host:     host,
		basePath: s.at("template").path,
		nesting:  r.owner.nesting + 1,
	}
	evaluation := strings.ToLower(GetText(field[Object](s, properties, "expressionEvaluationOptions"), "scope"))
	if t.target.Group == "" {
		t.target.Location = field[string](r.scope, r.declaration, "location")
	}

	parameters := s.at("parameters")
	given := optional[Object](parameters, s.openContainer(parameters.expand(Get(properties, "parameters"))))
	// A computed template has been through the parent's scope already.
	if computed || evaluation == "inner" || evaluation == "" && Get(r.owner.document, "languageVersion") != nil {
		t.bind(given)
	} else {
		t.expressions = s.at("template")
		t.expressions.passes = append(slices.Clip(s.passes), t)
		t.declareAll(given)
	}
	t.loadResources()
	return t, nil
}

func (t *Template) loadResources() {
	t.index = map[string][]*Resource{}
	if Get(t.document, "resources") == nil {
		t.expressions.at("resources").fail("A template must have resources. The list may be empty.")
	}
	t.root().warnOfOthers(t.document, "$schema", "contentversion", "languageversion", "metadata", "comments", "definitions",
		"parameters", "variables", "functions", "resources", "outputs")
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
	s.checkSpellings(declaration)
	loop := section[Object](s, declaration, "copy")
	if loop == nil {
		t.register(symbolPrefix+symbol, t.addResource(s, declaration, parent))
		return
	}
	inLoop := s.at("copy")
	name := field[string](inLoop, loop, "name")
	batch := int64(maxCopies)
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
	t.session.resources++
	if t.session.resources > maxResources {
		s.fail("The deployment has more than %d resources.", maxResources)
	}
	r := &Resource{
		Path:        s.path,
		declaration: declaration,
		scope:       s,
		owner:       t,
		Skipped:     !s.condition(declaration),
		Existing:    field[bool](s, declaration, "existing"),
	}
	// A skipped resource often has no valid name.
	if err := t.identify(r, parent); err != nil && !r.Skipped {
		throw(err)
	}
	if !r.Skipped {
		r.readOptions()
	}
	t.Resources = append(t.Resources, r)
	t.addResources(s, declaration, r)
	return r
}

// readOptions reads @options, which holds Bicep's decorators with their arguments.
func (r *Resource) readOptions() {
	raw := r.scope.get(r.declaration, "@options")
	options, isObject := raw.(Object)
	if raw != nil && !isObject {
		r.WarnOfUnknown("@options")
	}
	for _, name := range sortedKeys(options) {
		r.scope.charge(elementCost + len(name))
		arguments, isArray := options[name].([]any)
		switch {
		case isArray && strings.EqualFold(name, "onlyIfNotExists") && !r.IsDeployment():
			r.OnlyIfNotExists = true
		case isArray && strings.EqualFold(name, "nullIfNotFound") && r.Existing:
			r.NullIfNotFound = true
		default:
			r.WarnOfUnknown("@options." + name)
			continue
		}
		if len(arguments) > 0 {
			r.Warn("@options.%s takes no arguments, so they are ignored. Remove them.", name)
		}
	}
}

// identify computes the id of a resource and adds it to the index.
func (t *Template) identify(r, parent *Resource) (err error) {
	defer catch(&err)
	s := r.scope
	text := func(name string, required bool) string {
		s := s.tracking()
		value := field[string](s, r.declaration, name)
		if value == "" && required {
			s.at(name).fail("The property is required.")
		} else if s.tainted() {
			s.at(name).fail("The value comes from a secure parameter, but resource ids are logged. Use a plain parameter.")
		}
		return value
	}

	r.Type = text("type", true)
	r.Name = text("name", true)
	r.APIVersion = text("apiVersion", true)
	if namespace, _, _ := strings.Cut(r.Type, "/"); parent != nil && !strings.Contains(namespace, ".") {
		r.Type = parent.Type + "/" + r.Type
		r.Name = parent.Name + "/" + r.Name
	}

	r.Target = Target{
		Subscription: cmp.Or(text("subscriptionId", false), t.target.Subscription),
		Group:        cmp.Or(text("resourceGroup", false), t.target.Group),
		Name:         r.Name,
		Mode:         "Incremental",
	}
	base := text("scope", false)
	isGroup := strings.EqualFold(r.Type, groupType)
	if r.IsDeployment() && Get(r.declaration, "subscriptionId") != nil && Get(r.declaration, "resourceGroup") == nil {
		r.Target.Group = ""
	}

	switch {
	case r.IsDeployment() && base != "":
		s.at("scope").fail("A nested deployment must target a resource group or a subscription.")
	case isGroup && r.Target.Group != "" && r.Deployed():
		s.fail("A resource group can be created only by a deployment at subscription scope.")
	case r.Target.Group == "" && strings.HasPrefix(strings.ToLower(r.Type), "microsoft.compute/"):
		s.fail("The resource must be in a resource group. Put it into a nested deployment that has a resourceGroup.")
	case base == "":
		base = r.Target.Scope()
	case base[0] != '/':
		base = r.Target.Scope() + "/providers/" + base
	}

	relative := s.at("name").relativeID(r.Type, r.Name, false)
	full := base + "/providers/" + relative
	if isGroup {
		full = Target{Subscription: r.Target.Subscription, Group: r.Name}.GroupID()
	}
	id, err := armid.ParseID(full)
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
		r.scope.charge(1)
		if !seen[other] {
			seen[other] = true
			r.DependsOn = append(r.DependsOn, other)
		}
	}
	tracked := r.scope.tracking()
	for i, entry := range field[[]any](tracked, r.declaration, "dependsOn") {
		s := tracked.at("dependsOn").atIndex(i)
		for _, name := range allAs[string](s, wrapInArray(s.open(entry))) {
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
