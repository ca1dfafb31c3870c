package gossip

import (
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"loggia/testing/harness/simnet"
)

func TestMembersOneRotationStepApartCanTalk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { <-time.After(time.Minute) }) // running probes outlive memberlist
		network := simnet.New(1, 10*time.Millisecond)
		a, b := startSim(t, network, "a", "10.0.0.1"), startSim(t, network, "b", "10.0.0.2")
		oldKey, newKey := bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)
		steps := [][][]byte{{oldKey}, {oldKey, newKey}, {newKey, oldKey}, {newKey}}
		for i := range steps {
			for j := range steps {
				if err := errors.Join(a.SetKeys(steps[i]), b.SetKeys(steps[j])); err != nil {
					t.Fatal(err)
				}
				if err := a.Join(t.Context(), []string{"10.0.0.2:7946"}); (err == nil) != (max(i-j, j-i) <= 1) {
					t.Errorf("a at step %d, b at step %d: join returned %v", i, j, err)
				}
			}
		}
	})
}
