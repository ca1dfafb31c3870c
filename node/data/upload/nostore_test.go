package upload

import (
	"strings"
	"testing"

	"loggia/fsm/machine"
)

func TestNoStoreErrorNamesTheCause(t *testing.T) {
	var u Uploads
	u.o.Region = "west"
	u.o.StoreFaults = func() map[string]string { return map[string]string{"main": "the credentials are empty"} }
	const want = "store main is not in service: the credentials are empty"
	if err := u.noStoreError(machine.New().View()); !strings.Contains(err.Error(), want) {
		t.Errorf("got %q, want it to contain %q", err, want)
	}
}
