package machine_test

import (
	"testing"

	"loggia/fsm/command"
	"loggia/gallery"
)

func TestStoreStateFollowsFromTheVerdictsOfItsNodes(t *testing.T) {
	r := newHarness(t)
	r.bootstrap("a", "b")
	r.addNode(3)
	serve := func(n int, stores ...gallery.StoreID) { r.do(&command.StoresServed{Node: node(n), Stores: stores}) }
	report := func(n int, reads, writes gallery.StoreCause) {
		access := gallery.StoreAccess{Node: node(n), Reads: gallery.AccessFault{Cause: reads}, Writes: gallery.AccessFault{Cause: writes}}
		own, _ := access.State()
		r.do(&command.StoreSetState{ID: store(2), State: own, Access: &access})
	}
	want := func(state gallery.StoreState, label string) {
		t.Helper()
		row := r.m.View().Store(store(2))
		if got, _ := row.Describe(); row.State != state || got != label {
			t.Fatalf("got %s, shown as %s; want %s and %s: %+v", row.State, got, state, label, row.Access)
		}
	}
	serve(3, store(2))
	serve(2, store(2))

	report(3, gallery.CauseDenied, "")
	want(gallery.StoreOK, "ok")
	report(2, gallery.CauseSlow, gallery.CauseDenied)
	want(gallery.StoreFull, "read-only")
	report(2, gallery.CauseSilent, "")
	want(gallery.StoreForbidden, "forbidden")
	serve(3)
	want(gallery.StoreUnavailable, "unavailable")
	serve(3, store(2)) // a node that returns does not vouch for the store before it has reported
	want(gallery.StoreForbidden, "forbidden")

	report(3, "", "")
	report(2, "", gallery.CauseNoSpace)
	want(gallery.StoreFull, "full")
	report(2, "", "")
	want(gallery.StoreOK, "ok")
	if left := r.m.View().Store(store(2)).Access; left != nil {
		t.Errorf("the faults have left %+v", left)
	}
	serve(3)
	serve(2)
	want(gallery.StoreUnavailable, "unavailable")

	odd := gallery.StoreAccess{Node: node(1), Reads: gallery.AccessFault{Cause: "odd"}}
	if err := (&command.StoreSetState{ID: store(2), State: gallery.StoreOK, Access: &odd}).Check(); err == nil {
		t.Error("an unknown cause is valid")
	}
}
