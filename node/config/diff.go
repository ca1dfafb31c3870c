package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"loggia/internal/strictyaml"
)

// ChangedKeys returns the sorted keys whose values differ, such as "log.level" or "stores[0].s3.bucket".
func ChangedKeys(before, after Options) []string {
	keys := changedKeys(reflect.ValueOf(before), reflect.ValueOf(after), "")
	slices.Sort(keys)
	return keys
}

func changedKeys(before, after reflect.Value, path string) (keys []string) {
	switch {
	case before.Kind() == reflect.Struct:
		for key, field := range strictyaml.Fields(before.Type()) {
			changed := changedKeys(before.FieldByIndex(field.Index), after.FieldByIndex(field.Index), joinKey(path, key))
			keys = append(keys, changed...)
		}
	case before.Kind() == reflect.Slice && before.Len() == after.Len():
		for i := range before.Len() {
			keys = append(keys, changedKeys(before.Index(i), after.Index(i), fmt.Sprintf("%s[%d]", path, i))...)
		}
	case !reflect.DeepEqual(before.Interface(), after.Interface()):
		keys = append(keys, path)
	}
	return keys
}

func joinKey(path, key string) string { return strings.TrimPrefix(path+"."+key, ".") }
