package warmup

import (
	"strings"
	"testing"
)

func TestWarmingRunsInsteadOfTheProgram(t *testing.T) {
	run := func(bytes int64) (string, error) {
		cmd := warmCommand(t.Context(), bytes)
		cmd.Args = append(cmd.Args, "-test.run=^$") // would print PASS
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	if out, err := run(4 << 20); err != nil || strings.Contains(out, "PASS") {
		t.Errorf("4 MiB: %v, with output %q", err, out)
	}
	if out, err := run(-1); err == nil || out == "" {
		t.Errorf("a negative size: %v, with output %q", err, out)
	}
}
