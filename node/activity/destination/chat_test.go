package destination

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"loggia/gallery"
	"loggia/node/config"
)

var storeAlert = gallery.Event{Time: time.Unix(1e9, 0), Category: gallery.CategoryAlert, Operation: gallery.AlertProblemOpened,
	Status: gallery.EventFailed, Origin: gallery.Origin{Note: "west/main: It is down"}}

func TestChatBodies(t *testing.T) {
	change := gallery.Event{Time: storeAlert.Time, Operation: "Microsoft.Compute/galleries/write", Status: gallery.EventSucceeded,
		Resource: "/subscriptions/s/resourceGroups/r/providers/Microsoft.Compute/galleries/g",
		Origin:   gallery.Origin{CallerName: "al@example.org", Note: "create"}}
	const first = "2001-09-09 01:46:40 UTC west/main: It is down"
	const second = "2001-09-09 01:46:40 UTC galleries/write on galleries/g by al(at)example[.]org: create"
	for mode, want := range map[string]string{
		"text": `{"text":"Problem: ` + "`" + first + "`\\nSucceeded: `" + second + "`" + `"}`,
		"teams": `{"type":"message","attachments":[{"contentType":"application/vnd.microsoft.card.adaptive","contentUrl":null,` +
			`"content":{"$schema":"http://adaptivecards.io/schemas/adaptive-card.json","type":"AdaptiveCard","version":"1.2","body":[` +
			`{"type":"RichTextBlock","inlines":[{"type":"TextRun","text":"Problem: ","weight":"bolder","color":"attention"},` +
			`{"type":"TextRun","text":"` + first + `"}]},` +
			`{"type":"RichTextBlock","inlines":[{"type":"TextRun","text":"Succeeded: ","weight":"bolder"},` +
			`{"type":"TextRun","text":"` + second + `"}]}]}}]}`,
	} {
		var bodies []string
		server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			bodies = append(bodies, r.Header.Get("Content-Type"), string(body))
		}))
		err := post(t.Context(), &config.Webhook{URL: server.URL, Mode: mode}, "", []gallery.Event{storeAlert, change})
		server.Close()
		if err != nil || !slices.Equal(bodies, []string{"application/json; charset=utf-8", want}) {
			t.Errorf("%s: %v\n got %s\nwant %s", mode, err, bodies, want)
		}
	}
}

func TestLongBatchEndsInACount(t *testing.T) {
	text := newTextMessage(slices.Repeat([]gallery.Event{storeAlert}, 200)).Text
	shown := strings.Count(text, "Problem:")
	if len(text) > maxMessage || shown < 10 || !strings.Contains(text, fmt.Sprintf("\nEvents that are not shown: %d.", 200-shown)) {
		t.Error(text)
	}
}

func TestDefuse(t *testing.T) {
	for text, want := range map[string]string{
		"g/i/stable: rollout of 1.0.1 halted": "g/i/stable: rollout of 1.0.1 halted",
		"g/@all <!channel> &lt;":              "g/(at)all (!channel) +lt;",
		"[a](https://example.org/x)":          "(a)(https[:]//example[.]org/x)",
		"www.example.org 10.0.0.1:8443":       "www[.]example[.]org 10.0.0[.]1:8443",
		"tel:911 http:\\\\host":               "tel[:]911 http[:]//host",
		"a`\nb\u202e{{DATE}}":                 "a' b ((DATE))",
	} {
		if got := defuse(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

func FuzzChatMessage(f *testing.F) {
	for _, seed := range []string{"<@U1> @here", "`\n[a](http://example.org)", "\xff", strings.Repeat("@", 2000), strings.Repeat("é.", 999)} {
		f.Add(seed)
	}
	oneSpan := regexp.MustCompile("^Problem: `[^`\n]+`$")
	active := regexp.MustCompile(`[@<>&\\]|:/|\]\(|\.\pL`)
	f.Fuzz(func(t *testing.T, note string) {
		e := storeAlert
		e.Note = note
		text := newTextMessage([]gallery.Event{e}).Text
		if len(text) > maxMessage || !utf8.ValidString(text) || !oneSpan.MatchString(text) || active.MatchString(text) {
			t.Errorf("%q", text)
		}
	})
}

func TestWebhookURLIsReadForEachDelivery(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/secret-new" {
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()
	hook := &config.Webhook{URLFile: filepath.Join(t.TempDir(), "url"), Mode: "text"}
	expect := func(want string) {
		t.Helper()
		if got := fmt.Sprint(post(t.Context(), hook, "", numbered(1))); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	expect("webhook.url_file")
	for content, want := range map[string]string{
		server.URL + "/secret-old\n":      "status 404",
		server.URL + "/secret-new\r\n":    "<nil>",
		server.URL + "/secret-new\nother": "must contain only",
		"secret":                          "must contain only",
		"":                                "must contain only",
	} {
		if err := os.WriteFile(hook.URLFile, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		expect(want)
	}
}
