// Package template implements the ARM template language: its JSON dialect, expressions, parameter types and loops.
// It does no I/O. Package deploy applies the resources that it yields.
//
// A value is nil, bool, int64, json.Number (any other number), string, []any or Object, or one of these
// wrapped as a secret. Values are shared and never modified.
// Inside the package, errors travel as panics; each exported function recovers them.
package template

import (
	"maps"
	"slices"
	"strings"
)

// Target identifies a deployment. One at subscription scope has no Group.
type Target struct{ Subscription, Group, Name, Mode, Location string }

// Scope returns the id of the target's resource group, or else of its subscription.
func (t Target) Scope() string {
	if t.Group == "" {
		return "/subscriptions/" + t.Subscription
	}
	return t.GroupID()
}

func (t Target) GroupID() string {
	return "/subscriptions/" + t.Subscription + "/resourceGroups/" + t.Group
}

// Host supplies what a template reads from the cluster. Its errors are passed through unchanged.
type Host interface {
	ResourceGroup() (Object, error)
	Subscription() (Object, error)
	// Reference returns the state of a resource once it is deployed. It is nil for a missing one with NullIfNotFound.
	Reference(*Resource) (Object, error)
	// Current returns the state of a resource before it is deployed, or nil if it does not exist.
	Current(*Resource) (Object, error)
	// Role returns the role definition with a display name, or nil if there is none.
	Role(name string) (Object, error)
}

// Template is a template that is bound to its parameters and its target.
type Template struct {
	Resources  []*Resource
	Parameters Object // {type, value} by name, including secrets; see Session.Public

	session        *Session
	document       Object
	maskedDocument Object // see masked
	target         Target
	host           Host
	basePath       string // of a nested template
	nesting        int
	// expressions is the scope of resources and outputs. A nested template may use its parent's.
	expressions scope

	// The keys of these maps are in lower case.
	parameters, variables map[string]*declaration
	userFunctions         map[string]Object
	index                 map[string][]*Resource // by everything that dependsOn accepts

	loaded bool
	guids  int
}

// declaration is a parameter or a variable. It is computed on first use, since declarations refer to each other.
type declaration struct {
	compute       func() any
	value         any
	started, done bool
}

// Load validates a template, evaluates its parameters and variables, and lists its resources.
// Each parameter is an object with a "value".
func (s *Session) Load(document, parameters Object, target Target, host Host) (_ *Template, err error) {
	defer catch(&err)
	t := &Template{session: s, document: document, target: target, host: host}
	t.bind(parameters)
	t.root().at("parameters").measured(t.Parameters)
	t.loadResources()
	return t, nil
}

func (t *Template) root() scope { return scope{Template: t, path: t.basePath} }

func (t *Template) bind(given Object) {
	s := t.root()
	t.expressions = s
	schema := strings.ToLower(GetText(t.document, "$schema"))
	switch {
	case strings.Contains(schema, "managementgroupdeploymenttemplate"), strings.Contains(schema, "tenantdeploymenttemplate"):
		s.at("$schema").fail("Only templates for a resource group or a subscription are supported.")
	case strings.Contains(schema, "subscriptiondeploymenttemplate") && t.target.Group != "":
		s.at("$schema").fail("The template is for a subscription, but the target is a resource group.")
	}
	t.checkGiven(given)
	t.declareAll(given)
	for _, declarations := range []map[string]*declaration{t.parameters, t.variables} {
		for _, name := range slices.Sorted(maps.Keys(declarations)) {
			s.resolve(declarations, name)
		}
	}
}

// declareAll makes the template's functions, parameters and variables known, and evaluates none of them.
func (t *Template) declareAll(given Object) {
	s := t.root()
	t.userFunctions = map[string]Object{}
	for _, group := range allAs[Object](s.at("functions"), section[[]any](s, t.document, "functions")) {
		namespace := GetText(group, "namespace")
		for name, member := range section[Object](s.at("functions"), group, "members") {
			s.charge(elementCost + len(namespace) + len(name))
			t.userFunctions[strings.ToLower(namespace+"."+name)] = as[Object](s.at("functions").at(name), member)
		}
	}
	t.declareParameters(given)
	t.declareVariables()
}

func (t *Template) declarations(name string) Object {
	declared := section[Object](t.root(), t.document, name)
	if len(declared) > MaxDeclarations {
		t.root().at(name).fail("A template can have at most %d %s.", MaxDeclarations, name)
	}
	return declared
}

func (s scope) declare(declarations map[string]*declaration, name string, compute func() any) {
	s.charge(len(name) + 16*elementCost)
	if declarations[strings.ToLower(name)] != nil {
		s.fail("The name is declared twice. Names are case-insensitive.")
	}
	declarations[strings.ToLower(name)] = &declaration{compute: compute}
}

func (s scope) resolve(declarations map[string]*declaration, name string) any {
	s.charge(len(name))
	d := declarations[strings.ToLower(name)]
	switch {
	case d == nil:
		s.fail("'%.100s' is not declared.", name)
	case !d.started:
		d.started = true
		d.value = d.compute()
		d.done = true
	case !d.done:
		s.fail("'%s' depends on itself.", name)
	}
	return d.value
}

func (t *Template) checkGiven(given Object) {
	s := t.root().at("parameters")
	declared := t.declarations("parameters")
	for _, name := range sortedKeys(given) {
		entry, _ := unwrap(given[name]).(Object)
		if _, hasValue := lookup(entry, "value"); s.get(declared, name) == nil {
			s.at(name).fail("The template has no such parameter. It has: %.500s.", strings.Join(sortedKeys(declared), ", "))
		} else if !hasValue {
			s.at(name).fail(`Give the parameter as {"value": ...}. Key Vault references are not supported.`)
		}
	}
}

func (t *Template) declareParameters(given Object) {
	s := t.expressions.at("parameters")
	declared := t.declarations("parameters")
	t.parameters = map[string]*declaration{}
	t.Parameters = Object{}
	for _, name := range sortedKeys(declared) {
		s := s.at(name)
		parameter := as[Object](s, declared[name])
		s.declare(t.parameters, name, func() any {
			value := Get(given, name, "value")
			fallback := Get(parameter, "defaultValue")
			_, isGiven := lookup(given, name)
			if _, hasDefault := lookup(parameter, "defaultValue"); !isGiven && !hasDefault {
				if kind := s.resolveType(parameter); s.isAny(kind) && Get(kind, "nullable") != true {
					s.fail("A value is required.")
				}
			}
			if value == nil {
				value = s.at("defaultValue").expand(fallback)
			}
			t.Parameters[name] = s.describe(parameter, value)
			return Get(t.Parameters[name], "value")
		})
	}
}

func (t *Template) declareVariables() {
	declared := t.declarations("variables")
	t.variables = map[string]*declaration{}
	for _, name := range sortedKeys(declared) {
		s := t.expressions.at("variables").at(name)
		loops, isArray := declared[name].([]any)
		if !isArray || !strings.EqualFold(name, "copy") {
			s.declare(t.variables, name, func() any { return s.expand(declared[name]) })
			continue
		}
		for i, loop := range allAs[Object](s, loops) {
			s := s.atIndex(i)
			s.declare(t.variables, as[string](s.at("name"), Get(loop, "name")), func() any { return s.expandLoop(loop) })
		}
	}
}

// Outputs evaluates the outputs as {type, value} by name, including secrets; see Session.Public.
func (t *Template) Outputs() (_ Object, err error) {
	defer catch(&err)
	out := Object{}
	declared := t.declarations("outputs")
	for _, name := range sortedKeys(declared) {
		s := t.expressions.at("outputs").at(name)
		output := as[Object](s, declared[name])
		if !s.condition(output) {
			continue
		}
		if loop := section[Object](s, output, "copy"); loop != nil {
			out[name] = s.describe(output, s.at("copy").expandLoop(loop))
		} else {
			out[name] = s.describe(output, s.at("value").expand(Get(output, "value")))
		}
	}
	t.expressions.at("outputs").measured(out)
	return out, nil
}

func (s scope) condition(o Object) bool {
	s = s.at("condition")
	raw := s.get(o, "condition")
	return raw == nil || toBool(s, s.expand(raw))
}
