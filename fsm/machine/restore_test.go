package machine_test

import (
	"bytes"
	"testing"

	"loggia/fsm/command"
	"loggia/fsm/machine"
	"loggia/gallery"
)

func TestRestoredNodeLogsTheEndOfAnOpenOperation(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	r.start(1, gallery.OperationCreate, &command.VersionPut{Version: version(1, r.publish(1, 1), "a", "a", "b")})
	restored := &harness{t: t, m: machine.New(), index: r.index, now: r.now}
	if err := restored.m.Restore(bytes.NewReader(r.snapshot())); err != nil {
		t.Fatal(err)
	}
	for _, each := range []*harness{r, restored} {
		each.replicate(1, key(disk(1), "b", 1), 2)
	}
	if r.m.View().Meta().Sum != restored.m.View().Meta().Sum {
		t.Error("the node that started from a snapshot has a different state")
	}
}
