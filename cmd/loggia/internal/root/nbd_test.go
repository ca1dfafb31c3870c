package root

import (
	"path/filepath"
	"strings"
	"testing"

	"loggia/cmd/loggia/workflow/exit"
)

func TestNBDRefusesAMovingName(t *testing.T) {
	for name, history := range map[string]string{"stable": "channel history g/i/stable", "Latest": "version list g/i"} {
		_, err := runOffline(t, "nbd", "g/i/"+name, "--socket", filepath.Join(t.TempDir(), "s"))
		for _, want := range []string{history, "the version on which it was created", "--ephemeral"} {
			if exit.Code(err) != exit.Usage || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want a usage error with %q", name, err, want)
			}
		}
	}
}
