package replication

import (
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/command"
	"loggia/gallery"
)

func TestNoJobStartsDuringTheFenceOfACollection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newHarness(t, 2)
		r.publish(1, gallery.PriorityNormal)
		key := r.Replica(1).Repository()
		row := r.Do(&command.RepositoryClaim{Repository: key, Node: node(2), Lease: Lease}).Value.(*gallery.Repository)
		r.Do(&command.RepositoryFence{Repository: key, Claim: row.Claim.Epoch, For: 20 * time.Second})
		r.start(1)
		defer r.stop()

		time.Sleep(19 * time.Second)
		synctest.Wait()
		r.wantClaims(1)

		time.Sleep(2 * time.Second)
		synctest.Wait()
		r.wantClaims(1, 1)
	})
}
