package schema

import (
	"maps"
	"slices"
	"strings"

	"loggia/api/azure/fault"
)

// folded returns an object with its names in lower case. Two spellings of one name are an error.
func (d *decoder) folded(in Tree, at string) Tree {
	out := make(Tree, len(in))
	spellings := make(map[string]string, len(in))
	for _, name := range slices.Sorted(maps.Keys(in)) {
		key := strings.ToLower(name)
		if other, seen := spellings[key]; seen {
			d.bad(fault.InvalidRequestContent, at,
				"'%.64s' and '%.64s' are the same property, because letter case does not count. Remove one.", other, name)
		}
		out[key] = in[name]
		spellings[key] = name
	}
	return out
}

// respell gives the known names their canonical case, at every depth of a value that has no field table.
func (d *decoder) respell(v any, known []string, at string) any {
	switch x := v.(type) {
	case map[string]any:
		d.folded(x, at)
		out := make(Tree, len(x))
		for name, member := range x {
			if i := slices.IndexFunc(known, func(k string) bool { return strings.EqualFold(k, name) }); i >= 0 {
				name = known[i]
				if member == "" {
					continue
				}
			}
			if !strings.EqualFold(name, "tags") { // their names are the user's data
				member = d.respell(member, known, at)
			}
			out[name] = member
		}
		return out
	case []any:
		for i := range x {
			x[i] = d.respell(x[i], known, at)
		}
	}
	return v
}

// CheckNames refuses a body in which an object has two spellings of one name. It is for bodies that have no Kind.
func CheckNames(body []byte) error {
	tree, err := parse(body)
	if err != nil {
		return err
	}
	d := &decoder{}
	d.respell(tree, nil, "")
	if f := fault.Join(d.faults...); f != nil {
		return f
	}
	return nil
}
