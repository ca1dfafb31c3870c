package status

import (
	"fmt"
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
	"loggia/node/hostview"
)

// hostProblems names the subscriptions that have failed hosts, or hosts with a revoked version.
func hostProblems(v *state.View, _ time.Time) (out []v1.Problem) {
	for _, sub := range v.Subscriptions("") {
		counts := hostview.Count(v, sub.ID)
		add := func(n int, what, hostState string) {
			subject, scope := "hosts", subscriptionFlag(v, sub.ID)
			if scope != "" {
				subject += " of " + string(sub.ID)
			}
			if n > 0 {
				out = append(out, v1.Problem{Severity: v1.SeverityWarning, Check: "hosts", Subject: subject,
					Detail: fmt.Sprintf("%d of %d %s", n, counts.Total, what),
					Advice: "To list them, run: loggia host list --state " + hostState + scope})
			}
		}
		add(counts.Revoked, "with a revoked version that is not withdrawn", "revoked")
		add(counts.Failed, "failed", v1.HostFailed)
	}
	return out
}
