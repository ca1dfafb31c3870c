package activitycmd

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"

	"loggia/cmd/loggia/internal/output"
	"loggia/cmd/loggia/workflow/lookup"
	"loggia/gallery"
)

func TestActivityFitsItsWidth(t *testing.T) {
	const alice, reader = "98aad601-0725-493a-8eef-1be0be755180", "acdd72a7-3385-48ef-bd42-f606fba81ae7"
	const g = "/subscriptions/" + alice + "/resourceGroups/default/providers/Microsoft.Compute/galleries/g"
	layout := eventLayout{principals: func() lookup.Names { return lookup.Names{alice: "alice"} }}
	render := func(events ...gallery.Event) string {
		var out bytes.Buffer
		if err := (&output.Printer{Out: &out}).PrintTable(layout.table(events)); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(out.String()) {
			if utf8.RuneCountInString(line) > output.TableWidth+1 {
				t.Errorf("too wide: %s", line)
			}
		}
		return out.String()
	}
	assignment := gallery.Event{Operation: "Microsoft.Authorization/roleAssignments/write", Status: "Succeeded",
		Resource: g + "/providers/Microsoft.Authorization/roleAssignments/" + reader,
		Origin:   gallery.Origin{Note: "role " + reader + ", principal " + alice}}
	if got := render(assignment); !strings.Contains(got, "role Reader, principal alice") {
		t.Errorf("no names:\n%s", got)
	}
	named := `role "Reader" (` + reader + `), principal "bob" (` + alice + `), scope g; disk ` + strings.Repeat("0", 64) + "; reason: " + alice
	if got, want := layout.shortNote(named), `role "Reader", principal "bob", scope g; reason: `+alice; got != want {
		t.Errorf("got the note %q, want %q", got, want)
	}
	long := gallery.Event{Operation: "Microsoft.Compute/galleries/images/versions/revoke/action", Status: "Failed", Code: "Forbidden",
		Resource: g + "/images/" + strings.Repeat("Z", 80) + "/versions/1.0.0", Count: 3,
		Origin: gallery.Origin{CallerName: strings.Repeat("ü", 90), Address: "2001:db8:1111:2222:3333:4444:5555:6666",
			Note: "reason: \x1b" + strings.Repeat(" Q", 300)}}
	got := render(assignment, long)
	if strings.Count(got, "Z") != 80 || strings.Count(got, "ü") != 90 || strings.Count(got, "Q") != 300 || strings.Contains(got, "\x1b") {
		t.Errorf("text was lost or not escaped:\n%s", got)
	}
}
