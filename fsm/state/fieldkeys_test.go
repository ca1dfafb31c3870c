package state

import (
	"reflect"
	"strings"
	"testing"
)

// The encoder silently omits fields that share a key. They would be missing from the hash and from snapshots.
func TestRowFieldsHaveDistinctKeys(t *testing.T) {
	for _, table := range inOrder() {
		keyFunc, _ := reflect.TypeOf(table).Elem().FieldByName("key")
		checkFieldKeys(t, keyFunc.Type.In(0))
	}
}

func checkFieldKeys(t *testing.T, typ reflect.Type) {
	switch typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		checkFieldKeys(t, typ.Elem())
	case reflect.Struct:
		owners := map[string]string{}
		for _, field := range reflect.VisibleFields(typ) {
			key, _, _ := strings.Cut(field.Tag.Get("cbor"), ",")
			if key == "" || key == "-" {
				continue
			}
			if owners[key] != "" {
				t.Errorf("%s: %s and %s both have key %s", typ, owners[key], field.Name, key)
			}
			owners[key] = field.Name
			checkFieldKeys(t, field.Type)
		}
	}
}
