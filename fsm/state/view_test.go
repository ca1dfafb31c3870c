package state

import (
	"reflect"
	"testing"
)

func TestViewGetsNoNewMethods(t *testing.T) {
	const released = 220
	if n := reflect.TypeFor[*View]().NumMethod(); n != released {
		t.Errorf("View has %d exported methods, want %d: put a new query into a type of its subject", n, released)
	}
}
