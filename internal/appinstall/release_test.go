package appinstall

import (
	"errors"
	"slices"
	"testing"
)

func TestParametersReplaceNoInheritedVariable(t *testing.T) {
	t.Setenv("INHERITED", "")
	action := CustomAction{Defaults: map[string]string{"KEEP": "1", "PATH": "/x", "INHERITED": "y", "LD_PRELOAD": "z"}}
	got, err := action.environment(map[string]string{"KEEP": "7"})
	slices.Sort(got)
	want := []string{"CustomAction_INHERITED=y", "CustomAction_KEEP=7", "CustomAction_LD_PRELOAD=z", "CustomAction_PATH=/x", "KEEP=7"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := (CustomAction{Defaults: map[string]string{"PATH=/x:": ""}}).environment(nil); !errors.Is(err, ErrInvalid) {
		t.Errorf("a name with '=': %v", err)
	}
}
