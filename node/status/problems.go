package status

import (
	"cmp"
	"slices"
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
)

// problemChecks find the problems that "loggia status", "loggia doctor" and the console show.
var problemChecks = []func(v *state.View, now time.Time) []v1.Problem{
	downloadHoldProblems,
	expiryProblems,
	gcProblems,
	keyProblems,
	dataDiskProblems,
	backupProblems,
	MirrorProblems,
	latestProblems,
	feedProblems,
	hostProblems,
}

// Problems lists the conditions in a cluster state that need an operator, failures first.
func Problems(v *state.View, now time.Time) (out []v1.Problem) {
	if v.Cluster() == nil {
		return nil
	}
	for _, check := range problemChecks {
		out = append(out, check(v, now)...)
	}
	slices.SortStableFunc(out, func(a, b v1.Problem) int { return cmp.Compare(a.Severity, b.Severity) })
	return out
}
