package machine

import (
	"loggia/fsm/command"
	"loggia/fsm/state"
)

// admissionRules decide, in order, whether a user command may run. Each rule reads the state before the change. Node
// reports bypass the rules, so replication and repair always continue.
var admissionRules = []func(*state.View, command.UserCommand) error{
	refuseWriteToDeletingGroup,
	refuseLocked,
	checkQuota,
	checkDiskQuotas,
	checkImportStorage,
	checkSharingRules,
}

// admit returns the error of the first admission rule that rejects the command.
func admit(view *state.View, c command.UserCommand) error {
	for _, rule := range admissionRules {
		if err := rule(view, c); err != nil {
			return err
		}
	}
	return nil
}

func refuseWriteToDeletingGroup(view *state.View, c command.UserCommand) error {
	action := c.Action(view)
	if group, ok := action.Group(); ok && action.Verb == command.VerbWrite {
		return checkGroupNotDeleting(view, group)
	}
	return nil
}
