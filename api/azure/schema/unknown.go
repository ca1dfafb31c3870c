package schema

import (
	"maps"
	"slices"
	"strings"
)

// Unknown returns the paths of the members of a body that Decode drops because it does not know them.
func Unknown(k Kind, body Tree) []string { return unknown(kinds[k], body, "") }

// UnknownProperties is Unknown for a resource that has no Kind, given the names in its properties.
func UnknownProperties(body Tree, names ...string) []string {
	var known []field
	for _, name := range names {
		known = append(known, opaque(name))
	}
	return unknown([]field{txt("id"), members("properties", known...)}, body, "")
}

func unknown(fields []field, in Tree, prefix string) (paths []string) {
	for _, name := range slices.Sorted(maps.Keys(in)) {
		i := slices.IndexFunc(fields, func(f field) bool {
			return strings.EqualFold(f.name, name) || f.alias != "" && strings.EqualFold(f.alias, name)
		})
		switch value := in[name]; {
		case value == nil || value == "":
		case i < 0:
			paths = append(paths, prefix+name)
		case fields[i].shape == object:
			member, _ := value.(Tree)
			paths = append(paths, unknown(fields[i].of, member, prefix+name+".")...)
		case fields[i].shape == list:
			elements, _ := value.([]any)
			for _, element := range elements {
				member, _ := element.(Tree)
				paths = append(paths, unknown(fields[i].of, member, prefix+name+"[].")...)
			}
		}
	}
	return paths
}
