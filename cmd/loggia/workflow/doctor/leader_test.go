package doctor

import (
	"strings"
	"testing"

	"loggia/node/health"
)

func TestNoRecoveryIsSuggestedWhileANodeIsReady(t *testing.T) {
	for status, want := range map[string]string{OK: "use east:7443", Failed: "operator recover"} {
		var d doctor
		d.addProblem(health.LeaderProblem())
		d.add(status, "connection", "east:7443", "", "")
		d.withdrawRecoveryAdvice()
		if advice := d.findings[0].Advice; !strings.Contains(advice, want) {
			t.Errorf("%s: %s", status, advice)
		}
	}
}
