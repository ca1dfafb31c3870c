//go:build full

package e2e

import (
	"fmt"
	"testing"

	v1 "loggia/api/v1"
	"loggia/fsm/command"
)

// TestUpgradesPage installs the last release, upgrades it under a hold, rolls back, and upgrades for good. The agent stays old.
func TestUpgradesPage(t *testing.T) {
	t.Parallel()
	released := buildRelease(t, "")
	in, page := installByGuide(t, released), readManualPage(t, "operations/upgrades.md")
	version := func() int { return int(read[v1.Status](t, in.balanced(), "status").ClusterVersion) }
	held := version()
	in.on("west", page.take("operator backup")+page.take("echo", "=19", fmt.Sprint("=", held)))
	for i, program := range []string{loggia, released, loggia} {
		in.program = program
		for j, region := range in.regions {
			in.on(region, page.take("/readyz"))
			in.release(fmt.Sprintf("2.%d.%d", i, j))
		}
		if got := version(); got != held {
			t.Fatalf("the cluster version is %d despite the hold at %d", got, held)
		}
	}
	if held < command.CurrentVersion {
		wantTexts(t, in.on("west", "loggia status"), fmt.Sprint("cluster version ", held, " (held by "))
	}

	in.on("west", page.take("sed"))
	eventually(t, "the cluster version to rise", func() error {
		if got := version(); got != command.CurrentVersion {
			return fmt.Errorf("it is %d", got)
		}
		return nil
	})
	in.release("3.0.0")
	in.checkHealthy()
	page.checkAllTaken()
}
