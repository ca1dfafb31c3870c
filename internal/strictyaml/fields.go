package strictyaml

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/agnivade/levenshtein"
)

const maxComparedKey = 64 // bytes

var fieldCache sync.Map // by reflect.Type

// Fields returns the fields of a struct by their YAML keys, including those of embedded structs. It returns nothing
// for other types. Callers must not change the result.
func Fields(t reflect.Type) map[string]reflect.StructField {
	if t.Kind() != reflect.Struct {
		return nil
	}
	if cached, ok := fieldCache.Load(t); ok {
		return cached.(map[string]reflect.StructField)
	}
	fields := map[string]reflect.StructField{}
	for _, field := range reflect.VisibleFields(t) {
		if key, _, _ := strings.Cut(field.Tag.Get("yaml"), ","); key != "" && key != "-" {
			fields[key] = field
		}
	}
	fieldCache.Store(t, fields)
	return fields
}

// suggestKey names the nearest key of a section or of its subsections, or lists the section's keys.
func suggestKey(unknown string, fields map[string]reflect.StructField) string {
	unknown = strings.ToLower(unknown[:min(len(unknown), maxComparedKey)])
	keys := slices.Sorted(maps.Keys(fields))
	suggestion := "valid keys are " + strings.Join(keys, ", ")
	best := max(2, len(unknown)/3) + 1
	consider := func(spelling, text string) {
		if distance := levenshtein.ComputeDistance(unknown, strings.ToLower(spelling)); distance < best {
			suggestion = fmt.Sprintf("did you mean %s?", text)
			best = distance
		}
	}
	for _, key := range keys {
		consider(key, fmt.Sprintf("%q", key))
	}
	for _, section := range keys {
		for _, key := range slices.Sorted(maps.Keys(Fields(fields[section].Type))) {
			nested := fmt.Sprintf("%q under %q", key, section)
			consider(key, nested)
			consider(section+"_"+key, nested)
		}
	}
	return suggestion
}
