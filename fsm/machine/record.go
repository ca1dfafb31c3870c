package machine

import "loggia/fsm/command"

// record is the recording step of apply. It runs once for each entry that is not a repeat, whether the command succeeded or
// not; a failed command's changes are already rolled back. What it writes is committed with the entry. Its error is fatal.
func (e *entry) record(result command.Result) error {
	if result.Err == nil {
		e.recordOperation()
	}
	e.recordEvent(result.Err)
	if err := e.sealSegments(); err != nil {
		return err
	}
	return remember(e.Tx, e.RequestID, result)
}
