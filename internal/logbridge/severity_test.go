package logbridge

import (
	"log/slog"
	"testing"
)

func TestSeverity(t *testing.T) {
	for text, want := range map[string]slog.Level{
		"failed to decode incoming command: use of closed network connection": slog.LevelDebug,
		"failed to heartbeat to: connection refused":                          slog.LevelWarn,
		"failed to append to logs: no space left on device":                   slog.LevelError,
	} {
		if got := severity(slog.LevelError, text); got != want {
			t.Errorf("%s: level %v, want %v", text, got, want)
		}
	}
}
