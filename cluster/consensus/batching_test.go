package consensus

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// appliedSteps counts how often a node's applied index changes while write runs, and until it has applied the result.
func appliedSteps(m *member, write func() uint64) (steps int) {
	done := make(chan uint64, 1)
	go func() { done <- write() }()
	var seen, last uint64
	for ; last == 0 || seen < last; pause(time.Millisecond) {
		select {
		case last = <-done:
		default:
		}
		if at, _ := m.m.Applied(); at != seen {
			seen, steps = at, steps+1
		}
	}
	return steps
}

func TestNonVotersGetBatches(t *testing.T) {
	const nonVoters = 60
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, 1) // it commits without a round trip
		leader := l.all[0]
		for i := range nonVoters {
			m := l.add(fmt.Sprint("n", i), "")
			if err := leader.AddStandby(t.Context(), m.id, m.id+":raft"); err != nil {
				t.Fatal(err)
			}
		}
		l.settle()
		follower := l.all[1]
		const duration = 2 * time.Second
		steps := appliedSteps(follower, func() (last uint64) {
			for range 100 {
				last = l.write("busy")
				pause(duration / 100)
			}
			return last
		})
		// Each batch may be followed by a commit notification. Without batches there is an append per round trip.
		if most := 2*int(duration/(nonVoters*pausePerNonVoter+rtt)) + 4; steps > most {
			t.Errorf("a non-voter applied 100 entries in %d steps, want at most %d", steps, most)
		}

		contacts, last := 0, time.Time{}
		for range 1000 { // 10 idle seconds
			pause(10 * time.Millisecond)
			if at := follower.Stats().LastContact; at != last {
				contacts, last = contacts+1, at
			}
			if silent := time.Since(last); silent > 700*time.Millisecond {
				t.Fatalf("a non-voter heard nothing for %s, which is too close to its timeout", silent)
			}
		}
		if contacts > 42 { // with Raft's own rate, about 60
			t.Errorf("an idle non-voter got %d messages in 10 s", contacts)
		}

		var waiting sync.WaitGroup
		for i, m := range l.all[1:11] {
			waiting.Go(func() {
				pause(time.Duration(i) * 70 * time.Millisecond)
				index, began := l.write("own"), time.Now()
				leader.Expedite(m.id)
				l.until("its own write", func() bool { at, _ := m.m.Applied(); return at >= index })
				if took := time.Since(began); took > 2*rtt+rtt/4 {
					t.Errorf("%s waited %s for its own write", m.id, took)
				}
			})
		}
		waiting.Wait()
		l.equal()
	})
}
