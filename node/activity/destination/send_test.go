package destination

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"loggia/gallery"
	"loggia/node/config"
)

func TestSendAppendsOneLinePerEvent(t *testing.T) {
	to, events := config.ActivityDestination{File: filepath.Join(t.TempDir(), "events")}, numbered(3)
	events[1].Resource = "two\nlines"
	err := errors.Join(Send(t.Context(), to, "", events[:2]), Send(t.Context(), to, "", events[2:]))
	content, readErr := os.ReadFile(to.File)
	lines := strings.Split(strings.TrimSuffix(string(content), "\n"), "\n")
	if err != nil || readErr != nil || len(lines) != len(events) {
		t.Fatalf("%q: %v, %v", lines, err, readErr)
	}
	for i, line := range lines {
		var got gallery.Event
		if err := json.Unmarshal([]byte(line), &got); err != nil || got.Sequence != events[i].Sequence || got.Resource != events[i].Resource {
			t.Errorf("line %d: %s: %v", i, line, err)
		}
	}
	to.File = filepath.Join(t.TempDir(), "unmounted", "events")
	if err := Send(t.Context(), to, "", events); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a missing directory: %v", err)
	}
}
