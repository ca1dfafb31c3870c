package hostcmd

import (
	"slices"
	"testing"
	"time"

	v1 "loggia/api/v1"
	"loggia/gallery"
)

func TestWhatAHostHeldOnADay(t *testing.T) {
	day := func(n int) time.Time { return time.Date(2027, 1, n, 12, 0, 0, 0, time.UTC) }
	var events []gallery.Event
	for n, step := range [][2]string{{"1.0.0", "1.0.1"}, {"1.0.1", "none"}, {"none", "1.0.2"}, {"1.0.2", "unknown"}, {"unknown", "1.0.3"}} {
		s := gallery.HostSwitch{Follow: "g/os/stable", Driver: "directory", From: step[0], To: step[1]}
		events = append(events, gallery.Event{Time: day(2*n + 2), Operation: gallery.HostSwitchOperation, Origin: gallery.Origin{Note: s.String()}})
	}
	periods, err := periodsOf(events, []v1.HostImage{
		{ImageReport: v1.ImageReport{Follow: "g/os/stable", Driver: "directory", Current: "1.0.3"}},
		{ImageReport: v1.ImageReport{Follow: "g/old/stable", Driver: "directory", Current: "9.0.0"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	for n, want := range map[int][]string{
		1:  {"9.0.0", "1.0.0"},
		2:  {"1.0.1", "9.0.0", "1.0.0"},
		3:  {"1.0.1", "9.0.0"},
		5:  {"9.0.0"},
		7:  {"1.0.2", "9.0.0"},
		9:  {"9.0.0"}, // between its deletion and its return
		11: {"1.0.3", "9.0.0"},
	} {
		var got []string
		for _, p := range periods {
			if p.overlaps(day(n).Add(-time.Hour), day(n).Add(time.Hour)) {
				got = append(got, p.Version)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("day %d: got %q, want %q", n, got, want)
		}
	}
}

func TestAtIsWithinTheLog(t *testing.T) {
	for _, text := range []string{"401d", "2999-01-01", "yesterday"} {
		if _, _, err := parseMoment(text); err == nil {
			t.Errorf("--at %s is accepted", text)
		}
	}
	first, last, err := parseMoment(time.Now().UTC().AddDate(0, 0, -3).Format(time.DateOnly))
	if err != nil || last.Sub(first).Round(time.Hour) != 24*time.Hour {
		t.Errorf("a date lasts from %v to %v: %v", first, last, err)
	}
}
