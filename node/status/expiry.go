package status

import (
	"fmt"
	"time"

	v1 "loggia/api/v1"
	"loggia/fsm/state"
	"loggia/gallery"
	"loggia/internal/feature"
)

// expiryProblems reports a hold on expiry.
func expiryProblems(v *state.View, _ time.Time) []v1.Problem {
	hold := v.ExpiryHold()
	if hold == nil {
		return nil
	}
	release := "loggia operator expiry resume"
	if v.Cluster().Version < feature.ExpiryHold {
		release = "loggia operator gc on"
	}
	var cause, first string
	switch hold.Reason {
	case gallery.HoldRecovery:
		cause, first = "the cluster was recovered or restored", "Redo the locks and policy changes that were lost"
	case gallery.HoldClock:
		cause, first = "the leader's clock jumped "+hold.Detail, "Check the leader's clock and fix it if it is wrong"
	default:
		cause, first = fmt.Sprintf("an operator held it: %q", hold.Detail), "Check that the reason no longer applies"
	}
	return []v1.Problem{{Severity: v1.SeverityWarning, Check: "expiry", Subject: "cluster",
		Detail: "retention and other expiry are held because " + cause, Advice: first + ", then run: " + release}}
}
