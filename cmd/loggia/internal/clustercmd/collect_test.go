package clustercmd

import (
	"strings"
	"testing"
	"time"

	v1 "loggia/api/v1"
)

func TestCollectSaysWhatItWaitsFor(t *testing.T) {
	for state, want := range map[v1.Collection]string{
		{State: "Waiting", Message: "the grace period is 3h0m0s"}: "3h0m0s", {State: "Waiting"}: "2h by default", {State: "Never"}: "marking",
	} {
		note := collectNote(v1.Collections{Value: []v1.Collection{state}}, time.Minute)
		if !strings.Contains(note, want) || !strings.Contains(note, "--no-wait") {
			t.Errorf("%s: %q lacks %q or --no-wait", state.State, note, want)
		}
	}
}
