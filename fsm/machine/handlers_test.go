package machine

import (
	"reflect"
	"testing"

	"loggia/fsm/command"
	"loggia/fsm/machine/internal/apply"
)

func TestEveryKindHasAHandler(t *testing.T) {
	for _, d := range command.Defs() {
		h := handlers[d.Kind]
		if h == nil {
			t.Errorf("%s has no handler: add one to the Handlers of its subject's package", d.Name)
			continue
		}
		// A repeated request gets its result from the state, decoded as the type that the kind declares.
		returned := reflect.TypeOf(h).Out(0)
		if returned == reflect.TypeFor[*apply.None]() {
			continue
		}
		encoded, err := command.EncodeResult(command.Result{Kind: d.Kind, Value: reflect.New(returned.Elem()).Interface()})
		if err != nil {
			t.Fatalf("%s: %v", d.Name, err)
		}
		if r, err := command.DecodeResult(encoded); err != nil || reflect.TypeOf(r.Value) != returned {
			t.Errorf("%s: the handler returns %s, but the kind declares %T (%v)", d.Name, returned, r.Value, err)
		}
	}
	if len(handlers) != len(command.Defs()) {
		t.Errorf("%d handlers, %d kinds", len(handlers), len(command.Defs()))
	}
}
