package status

import (
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/node/health"
)

// rotationProblems reports the rotations that have begun and not ended, because the old key still works until then.
func rotationProblems(v *state.View, _ time.Time) (out []v1.Problem) {
	add := func(kind *health.Kind, subject, detail, advice string) {
		out = append(out, kind.New(v1.Problem{Subject: subject, Detail: detail, Advice: advice}))
	}
	const activate = "Install the output of loggia operator ca export on every client, then run: loggia operator ca activate"
	keys := v.Cluster().CurrentKeys()
	switch {
	case keys.CA.Active.Exposed:
		add(health.RotationUnfinished, "cluster CA",
			"the rotation is not finished: whoever has the replaced secrets can pose as the cluster to clients of the old CA", activate)
	case keys.CA.Next != nil:
		add(health.RotationPrepared, "cluster CA", "the rotation is not finished: a new CA is prepared, and the old CA is still in use",
			activate+" (or cancel with: loggia operator ca abort)")
	case keys.CA.Previous != nil:
		add(health.RotationUnfinished, "cluster CA", "the rotation is not finished: the old CA is still trusted",
			"Run: loggia operator ca retire")
	}
	if keys.Gossip.Next != nil || keys.Gossip.Previous != nil {
		add(health.RotationUnfinished, "gossip key", "the rotation is not finished: the old gossip key is still accepted",
			"With all nodes up, run: loggia operator gossip-key rotate")
	}
	return out
}
