package root

import (
	"bytes"
	"cmp"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// runAgainst runs a command against a server with a fixed response for each "METHOD path", and returns all output.
// A response of 409 is a conflict, and other requests get 404.
func runAgainst(t *testing.T, responses map[string]string, line string) string {
	t.Helper()
	isolateUser(t)
	url, ca := serveTLS(t, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		body := responses[r.Method+" "+r.URL.Path]
		switch body {
		case "":
			w.WriteHeader(http.StatusNotFound)
			body = `{"error":{"code":"NotFound","message":"not found"}}`
		case "409":
			w.WriteHeader(http.StatusConflict)
			body = `{"error":{"code":"Conflict","message":"ambiguous"}}`
		}
		fmt.Fprint(w, body)
	})
	var out bytes.Buffer
	root := New("dev", &out, &out)
	root.SetArgs(append(strings.Fields(line), "--address", url, "--cacert", ca, "--token", "t"))
	if err := root.ExecuteContext(t.Context()); err != nil {
		fmt.Fprintln(&out, "error:", err)
	}
	return out.String()
}

func TestCommandsSayWhatHappened(t *testing.T) {
	const (
		sub       = "11111111-1111-4111-8111-111111111111"
		galleryID = "/subscriptions/" + sub + "/resourceGroups/default/providers/Microsoft.Compute/galleries/g"
		image     = "/v1/galleries/g/images/i"
		stable    = `{"gallery":"g","image":"i","name":"stable","regions":[{"name":"west","version":"1.1.0","previous":"1.0.0"%s}]}`
	)
	responses := map[string]string{
		"GET /v1/galleries/g":          `{"name":"g","id":"` + galleryID + `"}`,
		"GET " + galleryID:             `{}`,
		"POST " + galleryID + "/share": `{}`,
		"GET /v1/feeds": `{"value":[{"name":"open","gallery":"G","subscription":"` + sub + `","anonymous":true},
			{"name":"foreign","gallery":"g","subscription":"other"}]}`,
		"GET " + image + "/channels":                  `{"value":[` + fmt.Sprintf(stable, `,"revoked":"1.2.0"`) + `]}`,
		"GET " + image + "/channels/stable":           fmt.Sprintf(stable, `,"revoked":"1.2.0"`),
		"POST " + image + "/channels/stable/rollback": fmt.Sprintf(stable, ""),
		"PUT " + image + "/channels/stable":           fmt.Sprintf(stable, ""),
		"PUT " + image + "/channels/stabel":           `{"gallery":"g","image":"i","name":"stabel"}`,
		"GET " + image + "/versions/1.2.0/status":     `{"name":"1.2.0","state":"Completed","revocation":{"reason":"broken"}}`,
		"POST /v1/acl/principals":                     `{"id":"new","name":"ci"}`,
		"GET /v1/acl/principals/ci":                   "409",
		"POST /v1/tokens":                             `{"id":"new","name":"ci"}`,
		"GET /v1/tokens":                              `{"value":[{"id":"old","name":"CI"},{"id":"new","name":"ci"}]}`,
		"POST /v1/acl/tenants":                        `{"id":"new","name":"lab"}`,
		"GET /v1/acl/tenants":                         `{"value":[{"id":"new","name":"lab"}]}`,
	}
	for _, test := range []struct{ line, want, unwanted string }{
		{"channel list g/i", "skips the revoked 1.2.0", ""},
		{"channel rollback g/i/stable -o json", "still get 1.1.0: the rollback only removed the revoked 1.2.0; roll back again to go to 1.0.0", ""},
		{"channel set g/i/stabel 1.1.0", "created channel g/i/stabel\nwarning: did you mean g/i/stable?", ""},
		{"channel set g/i/stable 1.1.0", "1.1.0", "created"},
		{"channel history g/i/stabel", "did you mean g/i/stable?", "warning"},
		{"share show g", "Open to anyone", "Private"},
		{"share show g -o json", `"permissions": "Private"`, "foreign"},
		{"share reset g", "anonymous feeds: open; remove each", "foreign"},
		{"share reset g --keep-feeds", "Open to anyone", ""},
		{"gallery show g", "open (anonymous", "foreign"},
		{"status g/i/1.2.0", "Revoked (broken); replication: Completed", ""},
		{"status g/i/1.2.0 --wide", "Revoked (broken)", ""},
		{"acl principal create ci --secret=false", `another principal named "ci" already exists`, ""},
		{"token create ci", `another token named "ci" already exists`, ""},
		{"acl tenant create lab", "lab", "warning"},
	} {
		if got := runAgainst(t, responses, test.line); !strings.Contains(got, test.want) || strings.Contains(got, cmp.Or(test.unwanted, "error:")) {
			t.Errorf("loggia %s: want %q and no %q:\n%s", test.line, test.want, test.unwanted, got)
		}
	}
}
