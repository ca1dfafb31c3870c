package root

import (
	"testing"

	"loggia/cmd/loggia/workflow/exit"
)

func TestBooleanFlagsAcceptYesAndNo(t *testing.T) {
	isolateUser(t)
	expectRun(t, "pull --no-sync=Yes --force=off --help", 0, "Usage")
	expectRun(t, "pull --no-sync=maybe --help", exit.Usage, "true or false")
}
