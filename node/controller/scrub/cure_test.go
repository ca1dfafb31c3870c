package scrub

import (
	"testing"

	v1 "loggia/api/v1"
	"loggia/blobstore"
	"loggia/fsm/command"
	"loggia/testing/harness/faults"
)

func TestRepairCuresDataBelowADamagedTree(t *testing.T) {
	for name, repair := range map[string]func(*harness){
		"on demand": func(r *harness) {
			if _, repaired, err := r.check(r.checker(1), v1.CheckRequest{Repair: true}); err != nil || repaired != 1 {
				r.T.Errorf("%d replicas were repaired: %v", repaired, err)
			}
		},
		"after a read": func(r *harness) {
			c := r.checker(1)
			c.o.Period = 0
			r.Do(&command.ReplicaDamaged{Replica: r.Replica(1).Key, Store: r.Key.Store})
			r.mustStep(c)
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := sound(t)
			data := r.keys("p/")[0]
			r.Flip(data)
			r.Flip(r.keys("m/")[0])
			r.dropCache()
			repair(r)
			r.wantHealthy(1)
			if r.listed(data) {
				t.Error("the index still lists the corrupt data pack")
			}
		})
	}
}

func TestUnreadReplicaIsNotRepaired(t *testing.T) {
	r := sound(t)
	r.Flip(r.keys("m/")[0])
	r.dropCache()
	r.Faults.Add(faults.Rule{Op: faults.Get, Contains: "/p/", Err: blobstore.ErrForbidden})
	if _, repaired, err := r.check(r.checker(1), v1.CheckRequest{Repair: true}); err == nil || repaired > 0 {
		t.Errorf("%d replicas were repaired: %v", repaired, err)
	}
	r.wantDamaged(1)
}
