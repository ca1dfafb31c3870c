package template

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"
)

func collectionFunctions() map[string]function {
	return map[string]function{
		"array":        eager(1, 1, selects, func(_ scope, a []any) any { return wrapInArray(a[0]) }),
		"createArray":  eager(0, many, builds, func(_ scope, a []any) any { return a }),
		"createObject": eager(0, many, builds, createObject),
		"length":       eager(1, 1, selects, func(s scope, a []any) any { return length(s, a[0]) }),
		"empty":        eager(1, 1, selects, func(s scope, a []any) any { return length(s, a[0]) == 0 }),
		"tryGet":       eager(2, many, selects, tryGet),
		"indexFromEnd": eager(2, 2, selects, indexFromEnd),
		"tryIndexFromEnd": eager(2, many, selects, func(s scope, a []any) any {
			element, _ := s.elementFromEnd(a[0], a[1])
			return tryGet(s, append([]any{element}, a[2:]...))
		}),
		"distinct":     eager(1, 1, regroups, func(s scope, a []any) any { return union(s, []any{as[[]any](s, a[0])}) }),
		"concat":       eager(1, many, regroups, concat),
		"contains":     eager(2, 2, reads, contains),
		"indexOf":      eager(2, 2, reads, func(s scope, a []any) any { return indexOf(s, a[0], a[1], false) }),
		"lastIndexOf":  eager(2, 2, reads, func(s scope, a []any) any { return indexOf(s, a[0], a[1], true) }),
		"take":         eager(2, 2, regroups, func(s scope, a []any) any { return slice(s, a[0], 0, as[int64](s, a[1])) }),
		"skip":         eager(2, 2, regroups, func(s scope, a []any) any { return slice(s, a[0], as[int64](s, a[1]), maxValue) }),
		"first":        eager(1, 1, selects, func(s scope, a []any) any { return nth(s, a[0], 0) }),
		"last":         eager(1, 1, selects, func(s scope, a []any) any { return nth(s, a[0], length(s, a[0])-1) }),
		"flatten":      eager(1, 1, regroups, func(s scope, a []any) any { return flatten(s, as[[]any](s, a[0])) }),
		"range":        eager(2, 2, reads, intRange),
		"union":        eager(1, many, regroups, union),
		"intersection": eager(2, many, reads, intersection),
		"shallowMerge": eager(1, 1, regroups, func(s scope, a []any) any { return merge(s, as[[]any](s, a[0]), false) }),
		"objectKeys":   eager(1, 1, regroups, func(s scope, a []any) any { return toArray(alphabeticalKeys(as[Object](s, a[0]))) }),
		"items": eager(1, 1, regroups, func(s scope, a []any) any {
			o := as[Object](s, a[0])
			return mapSlice(alphabeticalKeys(o), func(key string) any { return Object{"key": key, "value": o[key]} })
		}),
	}
}

// alphabeticalKeys compares keys in upper case, as Azure does, so an underscore comes after the letters.
func alphabeticalKeys(o Object) []string {
	return slices.SortedFunc(maps.Keys(o), func(a, b string) int {
		return cmp.Or(cmp.Compare(strings.ToUpper(a), strings.ToUpper(b)), cmp.Compare(b, a))
	})
}

func wrapInArray(value any) []any {
	if array, ok := value.([]any); ok {
		return array
	}
	return []any{value}
}

func createObject(s scope, a []any) any {
	if len(a)%2 != 0 {
		s.fail("Expected pairs of a key and a value.")
	}
	out := Object{}
	for pair := range slices.Chunk(a, 2) {
		out[as[string](s, s.measured(pair[0]))] = pair[1]
	}
	s.warnOfRepeatedKeys(out, len(a)/2)
	return out
}

func (s scope) warnOfRepeatedKeys(built Object, entries int) {
	if len(built) < entries {
		s.warn("A key is given more than once, and only its last value is used. Make the keys unique.")
	}
}

func length(s scope, value any) int64 {
	switch v := value.(type) {
	case string:
		s.charge(len(v))
		return int64(utf8.RuneCountInString(v))
	case Object:
		return int64(len(v))
	}
	return int64(len(optional[[]any](s, value)))
}

// tryGet follows keys and indexes, and returns null if one is missing. Bicep writes [^n] as {value: n, fromEnd: true}.
func tryGet(s scope, a []any) any {
	value := a[0]
	for _, key := range a[1:] {
		fromEnd := false
		if step, ok := key.(Object); ok {
			if len(step) > 2 || Get(step, "value") == nil || len(without(step, "value", "fromend")) > 0 {
				s.fail("An index that is an object must have a value, and can have fromEnd. It has no other properties.")
			}
			key, fromEnd = Get(step, "value"), optional[bool](s, Get(step, "fromEnd"))
		}
		if fromEnd {
			value, _ = s.elementFromEnd(value, key)
		} else {
			value, _ = s.element(value, key)
		}
	}
	return value
}

// elementFromEnd returns an element of an array. The last one has index 1.
func (s scope) elementFromEnd(container, index any) (any, bool) {
	array, _ := s.open(container).([]any)
	return s.element(array, int64(len(array))-as[int64](s, index))
}

func indexFromEnd(s scope, a []any) any {
	element, found := s.elementFromEnd(as[[]any](s, a[0]), a[1])
	if !found {
		s.fail("The index is %d. Counted from the end, it must be 1 to the array's length, %d.", a[1], length(s, a[0]))
	}
	return element
}

func concat(s scope, a []any) any {
	if slices.ContainsFunc(a, func(v any) bool { return typeName(v) == "array" }) {
		return flatten(s, a)
	}
	return strings.Join(mapSlice(mapSlice(a, s.openAll), toText), "")
}

func flatten(s scope, arrays []any) []any {
	out := []any{}
	for _, array := range arrays {
		out = append(out, optional[[]any](s, array)...)
	}
	return out
}

func contains(s scope, a []any) any {
	switch container := a[0].(type) {
	case string:
		return strings.Contains(container, toText(a[1]))
	case Object:
		_, found := lookup(container, toText(a[1]))
		return found
	}
	return indexOf(s, a[0], a[1], false) >= 0
}

func indexOf(s scope, container, wanted any, last bool) int64 {
	found := -1
	if text, ok := container.(string); ok {
		search := strings.Index
		if last {
			search = strings.LastIndex
		}
		text = strings.ToLower(text)
		found = search(text, strings.ToLower(as[string](s, wanted)))
		if found > 0 {
			found = utf8.RuneCountInString(text[:found])
		}
		return int64(found)
	}
	for i, element := range as[[]any](s, container) {
		if (last || found < 0) && reflect.DeepEqual(element, wanted) {
			found = i
		}
	}
	return int64(found)
}

// slice returns a part of a string or an array. The bounds are clamped.
func slice(s scope, value any, from, to int64) any {
	n := length(s, value)
	from, to = min(max(from, 0), n), min(max(to, 0), n)
	if text, ok := value.(string); ok {
		return string([]rune(text)[from:to])
	}
	return as[[]any](s, value)[from:to]
}

func nth(s scope, value any, i int64) any {
	if typeName(value) == "string" {
		return slice(s, value, i, i+1)
	}
	element, _ := s.element(as[[]any](s, value), i)
	return element
}

func intRange(s scope, a []any) any {
	start := as[int64](s, a[0])
	count := as[int64](s, a[1])
	if count < 0 || count > maxRange || start+count < start {
		s.fail("The count must be 0 to %d, and the numbers must fit in 64 bits.", maxRange)
	}
	out := make([]any, count)
	for i := range count {
		out[i] = start + i
	}
	return out
}

func union(s scope, a []any) any {
	if slices.ContainsFunc(a, func(v any) bool { return typeName(v) == "object" }) {
		return merge(s, a, true)
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(flatten(s, a), func(element any) bool {
		key := Encode(s.openAll(element))
		duplicate := seen[key]
		seen[key] = true
		return duplicate
	})
}

// merge combines objects. Later ones win, except that null replaces nothing in a deep merge.
func merge(s scope, objects []any, deep bool) Object {
	out := Object{}
	spelling := map[string]string{}
	for _, element := range objects {
		o := optional[Object](s, element)
		s.charge(len(o) * elementCost)
		for _, key := range sortedKeys(o) {
			value := o[key]
			folded := strings.ToLower(key)
			if earlier, ok := spelling[folded]; ok {
				if deep && value == nil {
					continue
				}
				if deep && typeName(value) == "object" && typeName(out[earlier]) == "object" {
					value = merge(s, []any{out[earlier], value}, true)
				}
				delete(out, earlier)
				if !deep {
					key = earlier
				}
			}
			out[key] = value
			spelling[folded] = key
		}
	}
	return out
}

func intersection(s scope, a []any) any {
	if first, ok := a[0].(Object); ok {
		out := maps.Clone(first)
		for _, other := range allAs[Object](s, a[1:]) {
			maps.DeleteFunc(out, func(key string, value any) bool {
				theirs, found := s.element(other, key)
				return !found || !reflect.DeepEqual(value, theirs)
			})
		}
		return out
	}
	out := union(s, a[:1]).([]any)
	for _, other := range allAs[[]any](s, a[1:]) {
		present := map[string]bool{}
		for _, element := range other {
			present[Encode(element)] = true
		}
		out = slices.DeleteFunc(out, func(element any) bool { return !present[Encode(element)] })
	}
	return out
}
