package template

import (
	"maps"
	"regexp"
	"strings"
)

// Export returns the template as it was given, except for the values that it spells out for secure parameters.
func (t *Template) Export() Object {
	out := maps.Clone(t.masked())
	for key, value := range out {
		if name := strings.ToLower(key); name == "parameters" || name == "variables" || name == "resources" {
			out[key] = t.session.Redact(value)
		}
	}
	return out
}

func (t *Template) masked() Object {
	if t.maskedDocument == nil {
		t.maskedDocument = maskLiterals(t.document).(Object)
	}
	return t.maskedDocument
}

// maskLiterals copies a document without the defaults, allowed values and arguments of secure parameters. It goes by
// the declarations, so it also covers nested templates that are never evaluated.
func maskLiterals(value any) any {
	value = mapMembers(value, maskLiterals)
	object, ok := value.(Object)
	if !ok {
		return value
	}
	if Get(object, "parameters") == nil && Get(object, "definitions") == nil {
		return object
	}
	secure := secureDeclarations(object)
	for _, part := range []string{"parameters", "definitions"} {
		maskMembers(Get(object, part), part, secure, "defaultvalue", "allowedvalues")
	}
	if nested, ok := Get(object, "template").(Object); ok {
		maskMembers(Get(object, "parameters"), "parameters", secureDeclarations(nested), "value")
	}
	return object
}

// plainReference matches an expression that holds no literal value, such as [newGuid()] or [parameters('a').b].
var plainReference = regexp.MustCompile(`(?i)^\[+(\w+\(\)|(parameters|variables)\('[^']*'\))[.\w]*\]$`)

// maskMembers replaces members of the secure entries of a section, in place.
func maskMembers(section any, sectionName string, secure map[string]bool, members ...string) {
	entries, _ := section.(Object)
	for name, raw := range entries {
		if !secure[sectionName+"/"+strings.ToLower(name)] {
			continue
		}
		entry, isObject := raw.(Object)
		if !isObject {
			entries[name] = maskValue(raw)
		}
		for key, value := range entry {
			for _, member := range members {
				if strings.EqualFold(key, member) {
					entry[key] = maskValue(value)
				}
			}
		}
	}
}

func maskValue(value any) any {
	switch v := value.(type) {
	case nil:
		return nil
	case string:
		if v == "" || plainReference.MatchString(v) {
			return v
		}
	case []any:
		return mapSlice(v, maskValue)
	case Object:
		if len(v) == 0 {
			return v
		}
	}
	return redacted
}

// secureDeclarations finds the parameters and definitions whose type has a secure part, as "parameters/name" in lower case.
func secureDeclarations(document Object) map[string]bool {
	secure := map[string]bool{}
	users := map[string][]string{}
	var found []string
	var scan func(owner string, value any)
	scan = func(owner string, value any) {
		switch v := value.(type) {
		case []any:
			for _, element := range v {
				scan(owner, element)
			}
		case Object:
			if strings.HasPrefix(strings.ToLower(GetText(v, "type")), "secure") {
				found = append(found, owner)
			}
			if steps := strings.Split(strings.TrimPrefix(strings.ToLower(GetText(v, "$ref")), "#/"), "/"); len(steps) > 1 {
				target := steps[0] + "/" + unescapePointer(steps[1])
				users[target] = append(users[target], owner)
			}
			for _, member := range v {
				scan(owner, member)
			}
		}
	}

	for _, part := range []string{"parameters", "definitions"} {
		entries, _ := Get(document, part).(Object)
		for name, entry := range entries {
			scan(part+"/"+strings.ToLower(name), entry)
		}
	}

	for ; len(found) > 0; found = found[1:] {
		if name := found[0]; !secure[name] {
			secure[name], found = true, append(found, users[name]...)
		}
	}
	return secure
}

// unescapePointer decodes one step of a JSON pointer.
func unescapePointer(step string) string {
	return strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")
}
