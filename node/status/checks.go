package status

import (
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
)

func gcProblems(v *state.View, _ time.Time) []v1.Problem {
	if !v.Cluster().CollectionOff {
		return nil
	}
	return []v1.Problem{{Severity: v1.SeverityWarning, Check: "gc", Subject: "cluster",
		Detail: "garbage collection is off, so deleted data keeps its space",
		Advice: "After a recovery, check that no version is missing. Then run: loggia operator gc on"}}
}
