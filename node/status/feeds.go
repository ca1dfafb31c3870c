package status

import (
	"fmt"
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
)

// feedProblems reports versions that feeds cannot list. It names none, because they belong to tenants.
func feedProblems(v *state.View, _ time.Time) []v1.Problem {
	failed := v.FailedDigestsInFeeds()
	if len(failed) == 0 {
		return nil
	}
	return []v1.Problem{{Severity: v1.SeverityWarning, Check: "feeds", Subject: "cluster",
		Detail: fmt.Sprintf("feeds do not list %d of their versions, because their digests could not be computed", len(failed)),
		Advice: "Nodes keep retrying. For the version and the error, run: loggia feed list"}}
}
