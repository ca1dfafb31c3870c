// Package releases applies the commands that decide which version users get: channels, rollouts, pins, signatures,
// revocation and moderation.
package releases

import "loggia/fsm/machine/internal/apply"

// Handlers has the handler of each command of this package.
var Handlers = []apply.Handler{
	apply.Handle(channelSet),
	apply.Handle(channelRollback),
	apply.Handle(channelDelete),
	apply.Handle(channelRestore),

	apply.Handle(rolloutStart),
	apply.Handle(rolloutStop),
	apply.Handle(rolloutResume),
	apply.Handle(rolloutAdvance),
	apply.Handle(rolloutProgress),
	apply.Handle(rolloutPromote),
	apply.Handle(hostPin),

	apply.Handle(versionRevoke),
	apply.Handle(reportFile),
	apply.Handle(reportDecide),

	apply.Handle(signatureAdd),
	apply.Handle(signatureDelete),
}
