package agent

import (
	"context"
	"strings"
	"testing"
	"time"
)

// openIn sets a window of 5 minutes.
func (h *host) openIn(d time.Duration) {
	h.images[0].Window = Window{start: minuteOfDay(time.Now().Add(d)), end: minuteOfDay(time.Now().Add(d + 5*time.Minute))}
}

func TestWindowIsReadInLocalTime(t *testing.T) {
	for text, want := range map[string]string{"01:00-05:00": "-++--", " 23:00 – 1:00": "+---+", "5:00-24:00": "---++",
		"always": "+++++"} {
		w, err := ParseWindow(text)
		for i, minute := range []int{0, 60, 299, 300, 1439} {
			got := w.closedAt(time.Date(2026, 1, 1, 0, minute, 0, 0, time.FixedZone("CET", 3600)))
			if err != nil || (got == "") != (want[i] == '+') {
				t.Errorf("%q at minute %d: %q, %v", text, minute, got, err)
			}
		}
	}
}

func FuzzParseWindow(f *testing.F) {
	f.Add("22:00-24:00")
	f.Fuzz(func(t *testing.T, text string) {
		if w, err := ParseWindow(text); err == nil && w != (Window{}) {
			shown := w.closedAt(time.Time{}.Add(time.Duration(w.end) * time.Minute))
			if again, _ := ParseWindow(strings.TrimSuffix(shown, " UTC")); again != w {
				t.Errorf("%q is shown as %q", text, shown)
			}
		}
	})
}

func TestWindowDelaysTheStartOfADownload(t *testing.T) {
	test(t, func(h *host) {
		h.openIn(3 * time.Minute)
		h.release("1.0.0")
		h.onceFails("waits for the download window")
		h.on("download 1.0.0", func(context.Context) error { <-time.After(6 * time.Minute); return nil })
		h.start()
		h.sleep(2 * time.Minute)
		h.wantCalls("download", 0)
		h.wantReport("current= target=1.0.0 held=[]", "")
		for _, report := range h.allReports() {
			if r := report.Images[0]; (r.Target == "") != (r.Window == "") || r.LastError != "" {
				h.t.Fatalf("reported %+v", r)
			}
		}
		h.sleep(2 * time.Minute)
		if h.wantCalls("download", 1); h.reported().Window != "" {
			h.t.Error("the host still says that it waits")
		}
		h.sleep(6 * time.Minute)
		h.want("1.0.0*")
	})
}

func TestWhatNeedsNoWindow(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*host)
		want   string
	}{
		"a lower version":            {func(h *host) { h.release("0.5.0") }, "0.5.0*"},
		"a rollback to a higher one": {func(h *host) { h.move(stable, "3.0.0") }, "3.0.0*"},
		"a kept version":             {func(h *host) { h.images[0].Keep = 2; h.install("0.5.0"); h.move(stable, "2.0.0") }, "0.5.0 2.0.0*"},
		"a replacement":              {func(h *host) { h.revoke("2.0.0", ""); h.once(); h.release("4.0.0") }, "4.0.0*"},
	} {
		t.Run(name, func(t *testing.T) {
			test(t, func(h *host) {
				h.images[0].Keep = 1
				h.install("3.0.0", "2.0.0")
				h.openIn(time.Hour)
				c.change(h)
				h.once()
				h.want(c.want)
				h.release("5.0.0")
				h.onceFails("waits for the download window")
			})
		})
	}
}
