package machine

import (
	"loggia/fsm/command"
	"loggia/internal/feature"
)

// admissionRules decide, in order, whether a user command may run. A rule reads e.action and the state before the change,
// and writes nothing. Node reports bypass the rules, so replication and repair always continue.
var admissionRules = []func(*entry, command.Command) error{
	refuseWriteToDeletingGroup,
	refuseLocked,
	checkQuota,
	checkDiskQuotas,
	checkImportStorage,
	checkSharingRules,
}

// admit is the admission step of apply.
func (e *entry) admit(c command.Command) error {
	if e.action == nil {
		return nil
	}
	if !e.knows(feature.Admission) {
		// Older releases had only quotas, and reported them after most of the handler's checks. The kind of a remembered
		// error is part of the state hash, so their entries must keep that order.
		e.lateRefusal = checkQuota(e, c)
		return nil
	}
	for _, rule := range admissionRules {
		if err := rule(e, c); err != nil {
			return err
		}
	}
	return nil
}

func refuseWriteToDeletingGroup(e *entry, _ command.Command) error {
	if group, ok := e.action.Group(); ok && e.action.Verb == command.VerbWrite {
		return e.checkGroup(group)
	}
	return nil
}
