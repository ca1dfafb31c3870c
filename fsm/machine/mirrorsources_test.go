package machine_test

import (
	"testing"
	"time"

	"loggia/fsm/command"
)

// offerAt reports the same checksum for a URL, and imports the same content if the mirror asks for the file.
func (r *mirrorHarness) offerAt(url string, modified time.Time) (downloaded bool) {
	r.t.Helper()
	report := r.report("1", "")
	report.File.URL, report.Modified = url, modified
	if r.do(report); r.status().Pending == nil {
		return false
	}
	r.finishWith(r.start(), r.status().Pending.ID, 1)
	return true
}

func TestMirrorVerifiesEachURL(t *testing.T) {
	r := newMirrorHarness(t)
	for _, url := range []string{"https://images.example/8.img", "https://images.example/9.img", "https://images.example/9.img?b"} {
		if !r.offerAt(url, time.Time{}) || r.offerAt(url, time.Time{}) {
			t.Errorf("%s must be downloaded exactly once", url)
		}
		if r.recreate(); r.offerAt(url, time.Time{}) {
			t.Errorf("a new mirror downloads %s again", url)
		}
	}
	r.wantVersions(1)
}

func TestMirrorKeepsNewestDateOfItsPath(t *testing.T) {
	r := newMirrorHarness(t)
	row, then := *r.m.View().Mirror(r.image), time.Date(2024, 5, 6, 7, 8, 9, 0, time.UTC)
	r.offerAt(row.URL, then)
	r.offerAt(row.URL, then.Add(-time.Hour))
	row.URL = "https://other.example/d.img?sig=x"
	if r.do(&command.MirrorPut{Mirror: row}); !r.status().Modified.Equal(then) {
		t.Errorf("the same path has the date %v", r.status().Modified)
	}
	row.URL = "https://images.example/other.img"
	if r.do(&command.MirrorPut{Mirror: row}); !r.status().Modified.IsZero() {
		t.Errorf("another path has the date %v", r.status().Modified)
	}
}

func TestMirrorNamesFolderUntilItMatches(t *testing.T) {
	r := newMirrorHarness(t)
	report := r.report("1", "")
	report.PassedOver = "https://images.example/40/"
	r.do(report)
	if r.finish(r.start()); r.status().PassedOver != report.PassedOver {
		t.Errorf("after the import: %+v", r.status())
	}
	if r.do(r.report("1", "")); r.status().PassedOver != "" {
		t.Errorf("after the next check: %+v", r.status())
	}
}
