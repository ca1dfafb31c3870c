package status

import (
	"testing"
	"testing/synctest"
	"time"

	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/steady"
	"loggia/node/raftclient"
)

// replicaState is a state whose view a test replaces.
type replicaState struct {
	raftclient.State
	view *state.View
}

func (s *replicaState) View() *state.View { return s.view }

func TestSlowStoreDoesNotMakeAReplicaStuck(t *testing.T) {
	for name, c := range map[string]struct{ waitsForStore, attemptFailed, stuck bool }{
		"it waits for its source":       {stuck: true},
		"it waits for its store":        {waitsForStore: true},
		"an earlier attempt has failed": {waitsForStore: true, attemptFailed: true, stuck: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			rows := &replicaState{}
			s := &StuckReplicas{Region: "a", State: rows, Own: NewRegistry(steady.System{}), Clock: steady.System{}}
			check := func(r gallery.Replica) (stuck bool) {
				r.Key = gallery.ReplicaKey{Disk: "disk", Region: "a", Slot: 1}
				rows.view = stateWith(t, func(tx *state.Tx) { state.Put(tx, &r) })
				return len(s.Problems()) > 0
			}
			running := gallery.Replica{Claim: &gallery.Claim{Node: "self", Epoch: 1}}
			check(running)
			if c.attemptFailed {
				check(gallery.Replica{LastError: "the store does not respond"})
			}

			transfer := s.Own.Begin(Key{"disk", 1})
			transfer.Set(Report{Retries: 1})
			check(running)
			if c.waitsForStore {
				transfer.Store.Begin()
			}
			time.Sleep(stuckTimeout)
			if got := check(running); got != c.stuck {
				t.Errorf("%s: stuck is %t", name, got)
			}
		})
	}
}

func TestBackoffThatOutlastsAnOutageIsNotStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rows := &replicaState{}
		s := &StuckReplicas{Region: "a", State: rows, Own: NewRegistry(steady.System{}), Clock: steady.System{}}
		r := gallery.Replica{Key: gallery.ReplicaKey{Disk: "disk", Region: "a", Slot: 1}, Store: "main", LastError: "no response"}
		expect := func(when string, store gallery.StoreState, stuck bool) {
			rows.view = stateWith(t, func(tx *state.Tx) {
				state.Put(tx, &gallery.Store{ID: r.Store, Region: "a", Name: "main", State: store})
				state.Put(tx, new(r))
			})
			s.Problems()
			time.Sleep(stuckTimeout)
			if got := len(s.Problems()) > 0; got != stuck {
				t.Errorf("%s: stuck is %t", when, got)
			}
		}
		r.NextRetry = time.Now().Add(time.Hour)
		expect("during the outage", gallery.StoreUnavailable, true)
		expect("after the outage", gallery.StoreOK, false)
		r.NextRetry = time.Now().Add(time.Hour)
		expect("after another failure", gallery.StoreOK, true)
	})
}
