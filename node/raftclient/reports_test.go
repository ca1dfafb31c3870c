package raftclient

import (
	"strings"
	"testing"

	"loggia/fsm/command"
)

func TestAFollowerMaySendEveryUploadCommand(t *testing.T) {
	for _, d := range command.Defs() {
		if strings.HasPrefix(d.Name, "upload.") && !reports[d.Kind] {
			t.Errorf("%s is not a node report", d.Name)
		}
	}
}
