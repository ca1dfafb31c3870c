package template

import (
	"fmt"
	"strings"

	"loggia/api/azure/fault"
)

// scope is the context in which a value is evaluated.
type scope struct {
	*Template
	path      string // JSON path, for errors
	calling   string // the current function, for errors
	loops     *binding
	lambdas   *binding
	arguments *binding  // of a user-defined function
	resource  *Resource // whose body is evaluated, for target()
	taint     *bool     // set once the current expression has opened a secret
	// passes are the nested templates with outer scope that enclose the value, the outermost first. Each evaluates the
	// result of the one before, which is how an escaped expression reaches the nested template's own scope.
	passes []*Template
}

// binding is a linked list of names, the innermost first.
type binding struct {
	name  string
	value any
	outer *binding
}

func (b *binding) find(name string) *binding {
	for b != nil && !strings.EqualFold(b.name, name) {
		b = b.outer
	}
	return b
}

func (s scope) fail(format string, args ...any) {
	throw(fault.At(fault.InvalidTemplate, s.path, "%s", s.message(format, args...)))
}

// message formats an error or a warning. It hides the arguments if the expression has opened a secret.
func (s scope) message(format string, args ...any) string {
	for i, arg := range args {
		switch arg.(type) {
		case string, int64:
			if s.tainted() {
				args[i] = secret{arg}
			}
		}
	}
	text := fmt.Sprintf(format, args...)
	if s.calling != "" {
		return s.calling + "(): " + text
	}
	return text
}

func (s scope) at(name string) scope {
	const maxShown = 100
	s.path = strings.TrimPrefix(s.path+"."+name[:min(len(name), maxShown)], ".")
	return s
}

func (s scope) atIndex(i int) scope {
	s.path = fmt.Sprintf("%s[%d]", s.path, i)
	return s
}

// get is Get for one name. It charges for the search.
func (s scope) get(o Object, name string) any {
	value, _ := s.element(o, name)
	return value
}

// field evaluates a property that is optional.
func field[T any](s scope, o Object, name string) T {
	s = s.at(name)
	return optional[T](s, s.expand(s.get(o, name)))
}

// section returns an optional property without evaluating it.
func section[T any](s scope, o Object, name string) T { return optional[T](s.at(name), s.get(o, name)) }

// expand evaluates the expressions and property loops in a part of the template.
func (s scope) expand(raw any) any {
	s.charge(elementCost)
	switch v := raw.(type) {
	case string:
		s.charge(len(v))
		if isBracketed(v) {
			return s.expandExpression(v)
		}
	case []any:
		out := make([]any, len(v))
		for i, element := range v {
			out[i] = s.atIndex(i).expand(element)
		}
		return out
	case Object:
		s.charge(16 * elementCost) // the smallest map
		out := make(Object, len(v))
		secretKey := false
		for _, key := range sortedKeys(v) {
			s := s.at(key)
			if loops, ok := v[key].([]any); ok && strings.EqualFold(key, "copy") {
				for i, loop := range loops {
					s := s.atIndex(i)
					out[as[string](s.at("name"), Get(loop, "name"))] = s.expandLoop(as[Object](s, loop))
				}
			} else {
				name := s.expand(key)
				out[as[string](s, name)], secretKey = s.expand(v[key]), secretKey || isSecret(name)
			}
		}
		if secretKey {
			return conceal(out)
		}
		return out
	}
	return raw
}

func (s scope) expandExpression(text string) (value any) {
	if text[1] == '[' {
		value = text[1:]
	} else {
		value = s.measured(s.evaluate(s.parse(text)))
	}
	for _, nested := range s.passes {
		value = scope{Template: nested, path: s.path, loops: s.loops, resource: s.resource}.expand(value)
	}
	return value
}

func (s scope) loopCount(loop Object) int64 {
	s = s.at("count").tracking()
	count := toInt(s, s.expand(s.get(loop, "count")))
	if count < 0 || count > maxCopies {
		s.fail("The count is %d. It must be 0 to %d.", count, maxCopies)
	}
	return count
}

// expandLoop evaluates the copy element of a property, variable or output.
func (s scope) expandLoop(loop Object) []any {
	name := GetText(loop, "name")
	input := s.get(loop, "input")
	out := make([]any, s.loopCount(loop))
	inner := s.at("input")
	for i := range out {
		inner.loops = &binding{name, int64(i), s.loops}
		out[i] = inner.expand(input)
	}
	return out
}

func (s scope) evaluate(e *expression) any {
	defer s.enter()()
	if e.function == "" {
		return e.literal
	}
	s = s.tracking()
	value := s.call(e)
	s.calling = ""
	for _, access := range e.accesses {
		key := s.evaluate(access)
		element, found := s.element(value, key)
		if !found {
			s.tracking().fail("The %s has no property or index '%.100s'.", typeName(value), toText(s.measured(key)))
		}
		value = element
	}
	if s.tainted() {
		return conceal(value)
	}
	return value
}

// element returns a property of an object or an element of an array.
func (s scope) element(container, key any) (any, bool) {
	switch c := s.open(container).(type) {
	case Object:
		name := as[string](s, key)
		s.charge(len(name))
		if _, exact := c[name]; !exact {
			s.charge(len(c) * (1 + len(name)/elementCost))
		}
		return lookup(c, name)
	case []any:
		if i, ok := s.open(key).(int64); ok && i >= 0 && i < int64(len(c)) {
			return c[i], true
		}
	}
	return nil, false
}

// function is a built-in function. It has either call, or lazy to evaluate its own arguments.
type function struct {
	min, max int // number of arguments
	effect   effect
	call     func(s scope, args []any) any
	lazy     func(s scope, args []*expression) any
}

// effect says how a function treats its arguments.
type effect int

const (
	selects  effect = iota // takes constant time per argument, and opens no members
	builds                 // puts its arguments into a container without opening them
	regroups               // takes time by the size of its arguments, and moves their members without opening them
	reads                  // looks at all of its arguments, so a secret anywhere in them makes the result secret
	hashes                 // is like reads, but the result is a one-way hash and not secret
)

const many = maxExpression

func eager(min, max int, e effect, call func(scope, []any) any) function {
	return function{min: min, max: max, effect: e, call: call}
}

func lazy(min, max int, call func(scope, []*expression) any) function {
	return function{min: min, max: max, lazy: call}
}

// builtinFunctions returns all functions by lower-case name.
func builtinFunctions() map[string]function {
	functions := map[string]function{}
	for _, family := range []map[string]function{
		logicFunctions(), stringFunctions(), dateFunctions(), collectionFunctions(), lambdaFunctions(), contextFunctions()} {
		for name, f := range family {
			functions[strings.ToLower(name)] = f
		}
	}
	return functions
}

func (s scope) call(e *expression) any {
	s.calling = e.function
	f, builtin := s.session.functions[strings.ToLower(e.function)]
	switch {
	case !builtin:
		return s.callUserFunction(e)
	case len(e.args) < f.min:
		s.fail("Expected at least %d arguments, got %d.", f.min, len(e.args))
	case len(e.args) > f.max:
		s.fail("Expected at most %d arguments, got %d.", f.max, len(e.args))
	case f.lazy != nil:
		return f.lazy(s, e.args)
	}

	args := mapSlice(e.args, s.evaluate)
	switch f.effect {
	case selects:
		return f.call(s, mapSlice(args, s.open))
	case builds:
		s.charge(16 * elementCost) // the smallest map
		return f.call(s, args)
	}

	s.measured(args)
	switch f.effect {
	case regroups:
		args = mapSlice(args, s.open)
	case reads:
		args = mapSlice(args, s.openAll)
	case hashes:
		args = mapSlice(args, Reveal)
	}
	return s.measured(f.call(s, args))
}

func (s scope) callUserFunction(e *expression) any {
	declaration := s.userFunctions[strings.ToLower(e.function)]
	if declaration == nil {
		s.fail("The function is unknown or not supported.")
	}
	body := s.root().at("functions").at(e.function)
	parameters := section[[]any](body, declaration, "parameters")
	if len(parameters) != len(e.args) {
		s.fail("Expected %d arguments, got %d.", len(parameters), len(e.args))
	}
	for i, parameter := range allAs[Object](body, parameters) {
		_, value := s.checkType(parameter, s.measured(s.evaluate(e.args[i])))
		body.arguments = &binding{GetText(parameter, "name"), value, body.arguments}
	}
	return body.at("output").expand(s.get(section[Object](body, declaration, "output"), "value"))
}
