package textinput

import (
	"fmt"
	"math"
	"regexp"
	"strings"
	"time"
)

var (
	durationTerm = regexp.MustCompile(`^([0-9.]+) *([^0-9. ]+) *`)
	hoursPerUnit = map[string]time.Duration{"d": 24, "w": 7 * 24}
)

// ParseDuration is time.ParseDuration with two more units, d (24 hours) and w (7 days), and optional spaces.
func ParseDuration(text string) (time.Duration, error) {
	rest := Trim(text)
	if d, err := time.ParseDuration(rest); err == nil {
		return d, nil
	}

	invalid := fmt.Errorf("%.64q: must be 0 or a duration with a unit (ms, s, m, h, d, w), such as 90s or 30d", text)
	var total time.Duration
	for {
		term := durationTerm.FindStringSubmatch(rest)
		if term == nil {
			return 0, invalid
		}

		unit := term[2]
		factor := time.Duration(1)
		if hours, ok := hoursPerUnit[unit]; ok {
			unit = "h"
			factor = hours
		}
		d, err := time.ParseDuration(term[1] + unit)
		if err != nil {
			return 0, invalid
		}

		if d > (math.MaxInt64-total)/factor {
			return 0, fmt.Errorf("%.64q: must be at most 292 years", text)
		}
		total += d * factor
		rest = strings.TrimPrefix(rest, term[0])
		if rest == "" {
			return total, nil
		}
	}
}

// FormatDuration is the inverse of ParseDuration. It writes days and omits zero terms: 1h, 90d, 1d12h, 1m30s.
func FormatDuration(d time.Duration) string {
	if d < time.Minute {
		return d.String()
	}
	var text string
	for _, unit := range []struct {
		length time.Duration
		symbol string
	}{{24 * time.Hour, "d"}, {time.Hour, "h"}, {time.Minute, "m"}} {
		if d >= unit.length {
			text += fmt.Sprintf("%d%s", int64(d/unit.length), unit.symbol)
			d %= unit.length
		}
	}
	if d > 0 {
		text += d.String()
	}
	return text
}
