package manage_test

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"loggia/testing/harness/memservice"
)

var (
	randomField = regexp.MustCompile(`"(created|updated|expires|secret|hint)":"[^"]+"`)
	randomID    = regexp.MustCompile(`[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}`)
)

// testdata/wire.txt is a session of three lines per request: the request, its status and the response.
// Random values are masked.
func TestWireFormats(t *testing.T) {
	text, err := os.ReadFile("testdata/wire.txt")
	if err != nil {
		t.Fatal(err)
	}
	c := memservice.New(t)
	c.AddImage()
	call := newCaller(c.Operator, t, c)
	for exchange := range strings.SplitSeq(strings.TrimSpace(string(text)), "\n\n") {
		lines := strings.Split(exchange, "\n")
		request, body, _ := strings.Cut(lines[0], " <- ")
		status, _ := strconv.Atoi(lines[1])
		got := randomField.ReplaceAllString(strings.TrimSpace(call(status, request, body)), `"$1":"*"`)
		if got = randomID.ReplaceAllString(got, "ID"); got != strings.Join(lines[2:], "") {
			t.Errorf("%s:\n got %s\nwant %s", lines[0], got, lines[2:])
		}
	}
}
