package template

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// typeNames maps declared types to their spelling in responses.
var typeNames = map[string]string{"string": "String", "securestring": "SecureString", "int": "Int", "bool": "Bool",
	"object": "Object", "secureobject": "SecureObject", "array": "Array"}

// resolveType follows $ref. Constraints next to a reference override those of its target.
func (s scope) resolveType(declared Object) Object {
	defer s.enter()()
	s.charge(len(declared) * elementCost)
	ref := GetText(declared, "$ref")
	if ref == "" {
		return declared
	}
	var target any = s.document
	for step := range strings.SplitSeq(strings.TrimPrefix(ref, "#/"), "/") {
		var key any = unescapePointer(step)
		if i, err := strconv.ParseInt(step, 10, 64); err == nil && typeName(target) == "array" {
			key = i
		}
		target, _ = s.element(target, key)
		if target == nil {
			s.fail("The type '%.200s' is not defined.", ref)
		}
	}
	return merge(s, []any{s.resolveType(as[Object](s, target)), without(declared, "$ref")}, false)
}

// isAny reports whether a resolved type allows every value. Bicep writes its type any as a declaration without a type.
func (s scope) isAny(declared Object) bool {
	return Get(declared, "type") == nil && Get(s.document, "languageVersion") != nil
}

// checkType validates a value. It returns the name of the type, and the value with its secure parts concealed.
// Errors never quote the value.
func (s scope) checkType(declared Object, value any) (string, any) {
	defer s.enter()()
	s.taint = nil

	declared = s.resolveType(declared)
	name := strings.ToLower(GetText(declared, "type"))
	base, secure := strings.CutPrefix(name, "secure")
	switch {
	case s.isAny(declared):
		name = typeName(value)
		if typeNames[name] == "" { // null or a fraction
			name = "object"
		}
	case typeNames[name] == "":
		s.fail("The type must be string, secureString, int, bool, object, secureObject or array.")
	case value == nil && Get(declared, "nullable") == true:
		return typeNames[name], nil
	case value == nil:
		s.fail("A value of type %s is required.", base)
	case typeName(value) != base:
		s.fail("Expected %s, got %s.", base, typeName(value))
	case secure:
		value = conceal(value)
		s.remember(value, true)
		s.remember(Get(declared, "allowedValues"), true)
	}

	s.checkAllowed(section[[]any](s, declared, "allowedValues"), value)
	checked := unwrap(value)
	switch v := checked.(type) {
	case int64:
		s.checkBounds(declared, "Value", v)
	case string:
		s.checkBounds(declared, "Length", length(s, v))
	case []any:
		s.checkBounds(declared, "Length", length(s, v))
		checked = s.checkItems(declared, v)
	case Object:
		checked = s.checkProperties(declared, v, isSecret(value))
	}

	if isSecret(value) {
		checked = conceal(checked)
	}
	return typeNames[name], checked
}

func (s scope) checkAllowed(allowed []any, value any) {
	refused := func(value any) bool {
		s.measured(allowed)
		return !slices.ContainsFunc(allowed, func(candidate any) bool {
			if text, ok := value.(string); ok && typeName(candidate) == "string" {
				return strings.EqualFold(text, candidate.(string))
			}
			return reflect.DeepEqual(candidate, value)
		})
	}
	if len(allowed) == 0 {
		return
	}
	s = s.tracking()
	value = s.openAll(value)
	if refused(value) && slices.ContainsFunc(wrapInArray(value), refused) {
		s.fail("The value must be one of %.500s.", Encode(allowed))
	}
}

func (s scope) checkBounds(declared Object, what string, n int64) {
	if bound := Get(declared, "min"+what); bound != nil && n < toInt(s, bound) {
		s.fail("The %s must be at least %v.", strings.ToLower(what), bound)
	}
	if bound := Get(declared, "max"+what); bound != nil && n > toInt(s, bound) {
		s.fail("The %s must be at most %v.", strings.ToLower(what), bound)
	}
}

func (s scope) checkItems(declared Object, array []any) []any {
	prefix := section[[]any](s, declared, "prefixItems")
	rest := Get(declared, "items")
	if len(array) < len(prefix) {
		s.fail("The length must be at least %d.", len(prefix))
	}
	out := make([]any, len(array))
	for i, element := range array {
		if i < len(prefix) {
			out[i] = s.atIndex(i).checkMember(prefix[i], element)
		} else {
			out[i] = s.atIndex(i).checkMember(rest, element)
		}
	}
	return out
}

func (s scope) checkProperties(declared, object Object, secretKeys bool) Object {
	if tag := GetText(declared, "discriminator", "propertyName"); tag != "" {
		mapping := optional[Object](s, Get(declared, "discriminator", "mapping"))
		variant := s.get(mapping, toText(Reveal(s.get(object, tag))))
		if variant == nil {
			s.at(tag).fail("The value must be one of %.500s.", Encode(sortedKeys(mapping)))
		}
		var whole any = object
		if secretKeys {
			whole = conceal(whole)
		}
		object = as[Object](s, s.checkMember(variant, whole))
	}

	properties := section[Object](s, declared, "properties")
	rest := Get(declared, "additionalProperties")
	for _, name := range sortedKeys(properties) {
		if s.get(object, name) == nil {
			s.at(name).checkMember(properties[name], nil)
		}
	}

	s.charge(16 * elementCost) // the smallest map
	out := make(Object, len(object))
	for _, name := range sortedKeys(object) {
		member := s.at(name)
		constraint := s.get(properties, name)
		if constraint == nil {
			constraint = rest
			if secretKeys {
				member = s.at(redacted)
			}
		}
		value := object[name]
		if secretKeys {
			value = conceal(value)
		}
		out[name] = member.checkMember(constraint, value)
	}
	return out
}

// checkMember takes a type, false to forbid the member, or anything else to allow any value.
func (s scope) checkMember(constraint, value any) any {
	s.charge(elementCost)
	if declared, ok := constraint.(Object); ok && (Get(declared, "type") != nil || Get(declared, "$ref") != nil) {
		_, value = s.checkType(declared, value)
	} else if constraint == false {
		s.fail("The type does not allow this element.")
	}
	return value
}

// describe checks a parameter or an output and returns it as {type, value}.
func (s scope) describe(declared Object, value any) Object {
	name, value := s.checkType(declared, s.measured(value))
	return Object{"type": name, "value": value}
}

// Public returns parameters or outputs without their secure values.
func (s *Session) Public(described Object) Object {
	out := Object{}
	for name, entry := range described {
		shown := Object{"type": Get(entry, "type")}
		if !strings.HasPrefix(GetText(entry, "type"), "Secure") {
			shown["value"] = s.Redact(Get(entry, "value"))
		}
		out[name] = shown
	}
	return out
}

// ParameterValue converts command-line text to the type of a parameter: a string is taken as it is, all else as JSON.
// A parameter of any type takes text that is not JSON as a string.
func ParameterValue(document Object, name, text string) (_ any, err error) {
	defer catch(&err)
	s := (&Template{session: &Session{}, document: document}).root().at("parameters").at(name)
	declared, ok := Get(document, "parameters", name).(Object)
	if !ok {
		s.fail("The template has no such parameter.")
	}
	kind := strings.ToLower(GetText(s.resolveType(declared), "type"))
	if strings.HasSuffix(kind, "string") {
		return text, nil
	}
	value, err := decodeJSON(text)
	if err != nil && kind == "" {
		return text, nil
	} else if err != nil {
		s.fail("Expected a JSON value of type %s.", kind)
	}
	return value, nil
}
