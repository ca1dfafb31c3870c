package service_test

import (
	"context"
	"reflect"
	"slices"
	"testing"

	"loggia/node/service"
)

func TestMethodsTakeAContextAndReturnAnError(t *testing.T) {
	withoutError := []string{"VersionsAfter", "SnapshotsAfter", "Notes", "SourceReplaced", "NameRecipients"} // iterators and annotations
	for subject := range reflect.TypeFor[service.Services]().Fields() {
		for m := range subject.Type.Methods() {
			if m.Type.NumIn() < 2 || m.Type.In(1) != reflect.TypeFor[context.Context]() {
				t.Errorf("%s.%s must take a context first", subject.Name, m.Name)
			}
			n := m.Type.NumOut()
			if (n == 0 || m.Type.Out(n-1) != reflect.TypeFor[error]()) && !slices.Contains(withoutError, m.Name) {
				t.Errorf("%s.%s must return an error last", subject.Name, m.Name)
			}
		}
	}
}
