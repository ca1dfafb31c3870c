package root

import (
	"encoding/json"
	"path"
	"regexp"
	"strings"
	"testing"

	"loggia/gallery"
)

// unnamedResource matches the id of a resource that tells a reader nothing: a bare provider, or an id in place of a name.
var unnamedResource = regexp.MustCompile(`^/providers/[^/]+$|/[0-9a-f]{8}-[0-9a-f-]{27}$`)

// clusterWide matches the operations that concern the whole cluster, and so need no subject.
var clusterWide = regexp.MustCompile(`^Loggia\.Cluster/(backups|downloads|keys)/`)

// checkActivity asserts that the event of each write so far says what was done, and to what.
func (w *writeWalk) checkActivity(t *testing.T) {
	out, err := w.run(t.Context(), "activity --limit 1000 --category Administrative -o json", 0)
	var events []gallery.Event
	if err != nil || json.Unmarshal([]byte(out), &events) != nil || len(events) == 0 {
		t.Fatalf("no events: %v: %.200s", err, out)
	}
	for _, e := range events {
		requested := e.Method != ""
		switch {
		case strings.HasSuffix(e.Operation, "/requests/action"):
			t.Errorf("a %s request has no operation of its own", e.Method)
		case requested && e.Status == gallery.EventSucceeded && e.Note == "" &&
			unnamedResource.MatchString(e.Resource) && !clusterWide.MatchString(e.Operation):
			t.Errorf("%s of %s names nothing", e.Operation, path.Base(e.Resource))
		}
	}
}
