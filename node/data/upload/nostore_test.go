package upload

import (
	"strings"
	"testing"

	"loggia/fsm/machine"
	"loggia/node/config"
	"loggia/node/data/stores"
)

func TestNoStoreErrorNamesTheCause(t *testing.T) {
	var u Uploads
	u.o.Region = "west"
	u.o.Stores = stores.New(stores.Options{Stores: []config.Store{{Name: "main"}}})
	const want = "store main is not in service: it is still being opened"
	if err := u.noStoreError(machine.New().View()); !strings.Contains(err.Error(), want) {
		t.Errorf("got %q, want it to contain %q", err, want)
	}
}
