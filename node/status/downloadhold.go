package status

import (
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
)

func downloadHoldProblems(v *state.View, _ time.Time) []v1.Problem {
	if state.CheckDownloads(v) == nil {
		return nil
	}
	return []v1.Problem{{Severity: v1.SeverityWarning, Check: "downloads", Subject: "cluster",
		Detail: "downloads are held because the cluster was recovered or restored",
		Advice: "Repeat the revocations that were lost, then run: loggia operator downloads resume"}}
}
