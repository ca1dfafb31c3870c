package status

import (
	"time"

	"loggia/api/v1"
	"loggia/fsm/state"
)

// MirrorProblems lists the mirrors that do not keep their image current.
func MirrorProblems(v *state.View, now time.Time) (out []v1.Problem) {
	for _, m := range v.Mirrors("") {
		if problem := state.MirrorProblem(v, m, now); problem != "" {
			name := string(m.Image.Gallery) + "/" + string(m.Image.Image)
			out = append(out, v1.Problem{Severity: v1.SeverityWarning, Check: "mirror", Subject: name, Detail: problem,
				Advice: "Remove the cause, then run loggia mirror sync " + name + " --subscription " + string(m.Image.Subscription) + "."})
		}
	}
	return out
}
