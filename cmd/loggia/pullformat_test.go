package main

import (
	"io"
	"strings"
	"testing"
)

func TestFormatAutoNamesAnUnwritableExtension(t *testing.T) {
	o := outputFlags{format: formatAuto}
	if err := o.resolve("vm.vdi", true, io.Discard); err == nil || !strings.Contains(err.Error(), "does not write .vdi") {
		t.Errorf("got %v", err)
	}
}
