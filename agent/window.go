package agent

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"
)

const (
	// windowInterval is how often the clock is compared with the windows. A timer for the opening would miss a suspension
	// of the machine and a change of its clock.
	windowInterval = 30 * time.Second
	maxHistory     = 16 // of entry.History
)

var errWindowClosed = errors.New("waits for the download window")

// Window is the time of day at which downloads may start, in the host's time zone. The zero value is always open.
type Window struct {
	start, end int            // minutes after midnight
	zone       *time.Location // if package time does not understand TZ
}

// ParseWindow reads HH:MM-HH:MM, which may cross midnight, or "always".
func ParseWindow(text string) (Window, error) {
	if strings.EqualFold(strings.TrimSpace(text), "always") {
		return Window{}, nil
	}
	from, to, _ := strings.Cut(strings.NewReplacer("–", "-", "24:00", "00:00").Replace(text), "-")
	start, startErr := time.Parse("15:04", strings.TrimSpace(from))
	end, endErr := time.Parse("15:04", strings.TrimSpace(to))
	if startErr != nil || endErr != nil || start.Equal(end) {
		return Window{}, fmt.Errorf("%.40q: must be two different times of the host's 24-hour clock, such as 01:00-05:00, or always", text)
	}
	zone, _ := posixZone() // Run warns, since an agent that refused to start would not withdraw revoked versions
	return Window{minuteOfDay(start), minuteOfDay(end), zone}, nil
}

// posixZone reads a TZ such as JST-9, which package time takes for UTC. It returns nil for the name or file of a zone.
func posixZone() (*time.Location, error) {
	tz := strings.TrimPrefix(os.Getenv("TZ"), ":")
	_, err := time.LoadLocation(tz)
	if strings.HasPrefix(tz, "/") {
		_, err = os.Stat(tz)
	}
	if err == nil || runtime.GOOS == "windows" { // which has no TZ
		return nil, nil
	}
	// This is a zone file (RFC 8536) with the rule as its footer. Its only time type, "?", applies if the rule is invalid.
	file := "TZif" + strings.Repeat("\x00", 35) + "\x01\x00\x00\x00\x02" + strings.Repeat("\x00", 6) + "?\x00\n" + tz + "\n"
	zone, err := time.LoadLocationFromTZData(tz, []byte(file))
	if err != nil || time.Now().In(zone).Format("MST") == "?" {
		return nil, fmt.Errorf("TZ %.80q: must be an installed time zone such as Asia/Tokyo, or a rule such as JST-9; "+
			"correct it, or install tzdata", tz)
	}
	return zone, nil
}

func minuteOfDay(t time.Time) int { return t.Hour()*60 + t.Minute() }

// closedAt returns the window as a report shows it, or "" if it is open at that time.
func (w Window) closedAt(t time.Time) string {
	t = t.In(cmp.Or(w.zone, t.Location()))
	started, ended := minuteOfDay(t) >= w.start, minuteOfDay(t) >= w.end
	if started && !ended || w.start >= w.end && (started || !ended) {
		return ""
	}
	return fmt.Sprintf("%02d:%02d-%02d:%02d %s", w.start/60, w.start%60, w.end/60, w.end%60, t.Format("MST"))
}

// isUrgent reports whether the wanted version replaces a revoked one, is a rollback, or is current and may need a repair.
func (w *worker) isUrgent(g goal) bool {
	w.agent.mu.Lock()
	defer w.agent.mu.Unlock()
	current := w.agent.journal.find(w.DriverName, w.entry.Current)
	return w.entry.Replacing || slices.ContainsFunc(w.entry.History, g.release.Same) ||
		current != nil && (current.Release.Same(g.release) || compareVersions(g.version.Name, current.Version) < 0)
}

// wakeForWindows wakes the workers whose windows have opened.
func (a *agent) wakeForWindows() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, w := range a.workers {
		if w.entry.Window != "" && w.Window.closedAt(time.Now()) == "" {
			w.wakeUp()
		}
	}
}
