// Package rowfields lists the fields of the cluster state's rows by reflection. A round-trip test uses it to notice a new
// field that an export, a bundle or a catalog neither carries nor lists as left out.
package rowfields

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
)

// Values maps the path of each nested field, such as Image.Identifier.SKU, to the values that it has in some rows, as
// text. It omits zero values, so a field that no row sets has an empty list.
type Values map[string][]string

// Add records a slice of pointers to rows, and returns the name of their type.
func (all Values) Add(rows any) (name string) {
	name = reflect.TypeOf(rows).Elem().Elem().Name()
	all.add(reflect.ValueOf(rows), name)
	return name
}

func (all Values) add(v reflect.Value, path string) {
	switch inner := reflect.Indirect(v); {
	case inner.Kind() == reflect.Slice && inner.Type().Elem().Kind() != reflect.Uint8 && inner.Len() > 0:
		for _, item := range inner.Seq2() {
			all.add(item, path)
		}
	case inner.Kind() == reflect.Struct && hasSettings(inner.Type()):
		for field, value := range inner.Fields() {
			all.add(value, path+"."+field.Name)
		}
		all[path] = append(all[path], "") // its fields are compared one by one
	case v.IsZero():
		if _, known := all[path]; !known {
			all[path] = nil
		}
	case inner.Kind() == reflect.Slice && inner.Type().Elem().Kind() == reflect.Uint8:
		all[path] = append(all[path], string(inner.Bytes()))
	default:
		all[path] = append(all[path], fmt.Sprint(inner))
	}
}

// hasSettings reports whether the fields of a struct are separate settings. Those of a name or a number are not.
func hasSettings(t reflect.Type) bool {
	return t.PkgPath() == "loggia/gallery" && !strings.HasSuffix(t.Name(), "Ref") && t.Name() != "Version"
}

// Listed reports whether a path, or a field that contains it, is among names.
func Listed(path string, names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(path+".", name+".") })
}
