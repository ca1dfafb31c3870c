package schema

import (
	"maps"
	"net/http"
	"slices"
	"strings"
)

// Merge applies a request to the stored tree and returns a new tree. A PATCH changes only the members that are present.
// A PUT resets omitted members to their defaults, except those that are immutable, sticky, or unknown to its
// api-version. Lists are replaced as a whole, but their elements keep the members that the api-version does not know.
func Merge(k Kind, v Version, old, in Tree, method string) Tree {
	m := merger{version: v, patch: method == http.MethodPatch}
	out := m.members(kinds[k], old, in)
	return out
}

type merger struct {
	version Version
	patch   bool
}

func (m merger) members(fields []field, old, in Tree) Tree {
	out := Tree{}
	for i := range fields {
		f := &fields[i]
		if v := m.member(f, old[f.name], in[f.name]); v != nil {
			out[f.name] = v
		}
	}
	return out
}

// member merges one member. nil means absent.
func (m merger) member(f *field, old, in any) any {
	if f.mode == readOnly || !m.version.Knows(f.since) {
		return clone(old)
	}
	// Terraform sends an empty mediaLink when it updates an application version.
	if in == nil || in == "" && f.name == "mediaLink" {
		return m.absent(f, old)
	}
	if in == "" && f.clearable() {
		return clone(f.def)
	}
	switch f.shape {
	case object:
		o, _ := old.(map[string]any)
		i, _ := in.(map[string]any)
		return m.members(f.of, o, i)
	case list:
		merged := m.elements(f, old, in)
		if f.name == "features" && old != nil && sameFeatures(m.version, old, merged) {
			return clone(old)
		}
		return merged
	}
	return clone(in)
}

// absent returns the new value of a member that the client knows but has omitted.
func (m merger) absent(f *field, old any) any {
	switch {
	case m.patch || f.sticky || f.mode == immutable || f.name == "properties":
		return clone(old)
	case f.shape == object:
		// Nested members survive if they are immutable or unknown to the client.
		if o, ok := old.(map[string]any); ok {
			if kept := m.members(f.of, o, nil); len(kept) > 0 {
				return kept
			}
		}
		return nil
	}
	return clone(f.def)
}

// elements replaces a list, also in a PATCH. Each element keeps the members that the client could not have sent.
func (m merger) elements(f *field, old, in any) any {
	m.patch = false
	was, _ := old.([]any)
	now, _ := in.([]any)
	out := make([]any, 0, len(now))
	for _, x := range now {
		e, _ := x.(map[string]any)
		before, _ := find(f, was, e).(map[string]any)
		out = append(out, m.members(f.of, before, e))
	}
	return out
}

func find(f *field, in []any, e Tree) any {
	id := identity(f, e)
	i := slices.IndexFunc(in, func(x any) bool {
		o, _ := x.(map[string]any)
		return id != "" && identity(f, o) == id
	})
	if i < 0 {
		return nil
	}
	return in[i]
}

// clone copies a value, so that trees share nothing.
func clone(v any) any {
	switch x := v.(type) {
	case map[string]any:
		out := make(Tree, len(x))
		for k, e := range x {
			out[k] = clone(e)
		}
		return out
	case []any:
		out := make([]any, len(x))
		for i, e := range x {
			out[i] = clone(e)
		}
		return out
	}
	return v
}

// sameFeatures reports whether a request repeats the stored features. Order, spacing and letter case do not count,
// and the request may omit the security type that its api-version adds by default.
func sameFeatures(v Version, stored, requested any) bool {
	was := featureSet(stored)
	now := featureSet(requested)
	const security = "securitytype"
	if _, given := now[security]; !given && v.Knows(securityDefaults) && was[security].value == "trustedlaunchsupported" {
		delete(was, security)
	}
	return maps.Equal(was, now)
}

type feature struct{ value, startsAt string }

func featureSet(list any) map[string]feature {
	elements, _ := list.([]any)
	set := map[string]feature{}
	for _, x := range elements {
		e, _ := x.(map[string]any)
		values := strings.Split(normal(e["value"]), ",") // such as "SCSI, NVMe"
		slices.Sort(values)
		set[normal(e["name"])] = feature{strings.Join(values, ","), normal(e["startsAtVersion"])}
	}
	return set
}
