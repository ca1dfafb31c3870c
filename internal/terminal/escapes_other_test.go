//go:build !windows

package terminal

import (
	"os"
	"testing"
)

func TestEscapesNeedNoSetUp(t *testing.T) {
	if !EnableEscapes(os.Stderr) {
		t.Error("escape sequences are off, so no progress bar would be drawn")
	}
}
