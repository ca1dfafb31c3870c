package destination

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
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

func TestWebhookTokenIsReadForEachDelivery(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "Bearer new" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	defer server.Close()
	hook := &config.Webhook{URL: server.URL + "/secret", TokenFile: filepath.Join(t.TempDir(), "token")}
	expect := func(want string) {
		t.Helper()
		got := fmt.Sprint(Send(t.Context(), config.ActivityDestination{Webhook: hook}, "", numbered(1)))
		if !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	expect("webhook.token_file")
	for token, want := range map[string]string{"old\n": "status 401", "new\n": "<nil>"} {
		if err := os.WriteFile(hook.TokenFile, []byte(token), 0o600); err != nil {
			t.Fatal(err)
		}
		expect(want)
	}
	hook.CAFile = hook.TokenFile
	expect("no PEM certificate")
	hook.CAFile += ".absent"
	expect("webhook.ca_file")
}
