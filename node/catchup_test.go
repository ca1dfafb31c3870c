package node

import (
	"testing"
	"time"
)

func TestOnlyARecentOutageExplainsThatAFollowerIsBehind(t *testing.T) {
	var r raftProgress
	began := time.Now()
	for _, check := range []struct {
		at                 time.Duration
		leader, catchingUp bool
	}{
		{0, true, false},
		{5 * time.Second, false, true},
		{70 * time.Second, false, true},
		{75 * time.Second, true, true},
		{95 * time.Second, true, true},
		{100 * time.Second, true, false},
	} {
		if got := r.isCatchingUp(check.leader, began.Add(check.at)); got != check.catchingUp {
			t.Errorf("at %v: catching up is %v, want %v", check.at, got, check.catchingUp)
		}
	}
}
