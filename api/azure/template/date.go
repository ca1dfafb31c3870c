package template

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

// Dates are read and written as .NET does in its invariant culture, and are always in UTC.

func dateFunctions() map[string]function {
	return map[string]function{
		"utcNow":          eager(0, 1, reads, func(s scope, a []any) any { return formatTime(s, s.session.now, a, basicTime) }),
		"dateTimeAdd":     eager(2, 3, reads, dateTimeAdd),
		"dateTimeToEpoch": eager(1, 1, reads, func(s scope, a []any) any { return parseTime(s, as[string](s, a[0])).Unix() }),
		"dateTimeFromEpoch": eager(1, 1, reads, func(s scope, a []any) any {
			const firstSecond, lastSecond = -62135596800, 253402300799
			seconds := as[int64](s, a[0])
			if seconds < firstSecond || seconds > lastSecond {
				s.fail("The time %d is outside the years 1 to 9999. Give it in seconds since 1970.", seconds)
			}
			return time.Unix(seconds, 0).UTC().Format(time.RFC3339)
		}),
	}
}

const basicTime = "20060102T150405Z"

var (
	timeField   = regexp.MustCompile(`'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|\\.|%[yMdHhmsfFtzK]|y+|M+|d+|H+|h+|m+|s+|f+|\.?F+|t+|z+|K`)
	escapedChar = regexp.MustCompile(`\\(.)`)
	isoDuration = regexp.MustCompile(strings.ReplaceAll(`^-?P(?:#Y)?(?:#M)?(?:#W)?(?:#D)?(?:T(?:#H)?(?:#M)?(?:#S)?)?$`, "#", `(\d{1,9})`))
)

// standardTimeLayouts has the Go layout of each one-letter format.
var standardTimeLayouts = map[string]string{
	"d": "01/02/2006", "g": "01/02/2006 15:04", "G": "01/02/2006 15:04:05", "t": "15:04", "T": "15:04:05",
	"D": "Monday, 02 January 2006", "f": "Monday, 02 January 2006 15:04", "F": "Monday, 02 January 2006 15:04:05",
	"m": "January 02", "M": "January 02", "y": "2006 January", "Y": "2006 January",
	"r": "Mon, 02 Jan 2006 15:04:05 GMT", "R": "Mon, 02 Jan 2006 15:04:05 GMT",
	"o": "2006-01-02T15:04:05.0000000Z", "O": "2006-01-02T15:04:05.0000000Z",
	"s": "2006-01-02T15:04:05", "u": "2006-01-02 15:04:05Z", "U": "Monday, 02 January 2006 15:04:05"}

// timeFieldLayouts has the Go layouts of a letter by its number of repetitions. Further repetitions change nothing.
var timeFieldLayouts = map[byte][]string{'M': {"1", "01", "Jan", "January"}, 'd': {"2", "02", "Mon", "Monday"},
	'h': {"3", "03"}, 'm': {"4", "04"}, 's': {"5", "05"}, 'z': {"+0", "-07", "-07:00"}, 'K': {"Z07:00"}}

// formatTime uses the format in the optional argument, or else a Go layout.
func formatTime(s scope, t time.Time, optionalFormat []any, otherwise string) string {
	if len(optionalFormat) == 0 {
		return t.Format(otherwise)
	}
	custom := as[string](s, optionalFormat[0])
	if layout := standardTimeLayouts[custom]; layout != "" {
		return t.Format(layout)
	} else if len(custom) == 1 {
		s.fail("'%s' is not a standard date format. For a single field, put %% before it.", custom)
	}
	return timeField.ReplaceAllStringFunc(custom, func(field string) string {
		s.charge(elementCost)
		return formatTimeField(s, t, strings.TrimPrefix(field, "%"))
	})
}

func formatTimeField(s scope, t time.Time, field string) string {
	letter := field[0]
	n := len(field)
	switch letter {
	case '\\':
		return field[1:]
	case '\'', '"':
		return escapedChar.ReplaceAllString(field[1:n-1], "$1")
	case 'y':
		if n <= 2 {
			return fmt.Sprintf("%0*d", n, t.Year()%100)
		}
		return fmt.Sprintf("%0*d", n, t.Year())
	case 'H':
		return fmt.Sprintf("%0*d", min(n, 2), t.Hour())
	case 't':
		return t.Format("PM")[:min(n, 2)]
	case 'f', 'F', '.':
		letters := strings.TrimPrefix(field, ".")
		if len(letters) > 7 {
			s.fail("The date field '%.20s' is too long. A second has at most 7 decimal places.", letters)
		}
		digits := fmt.Sprintf("%09d", t.Nanosecond())[:len(letters)]
		if letter == 'f' {
			return digits
		}
		// F omits trailing zeros, and the period before it if no digit is left.
		return strings.TrimSuffix(strings.TrimSuffix(field, letters)+strings.TrimRight(digits, "0"), ".")
	}
	layouts := timeFieldLayouts[letter]
	return t.Format(layouts[min(n, len(layouts))-1])
}

// readableTimeLayouts are the forms in which a date can be given: ISO 8601, and the standard formats that name a day.
var readableTimeLayouts = func() []string {
	layouts := []string{basicTime}
	for _, day := range []string{"2006-1-2", "1/2/2006", "2006/1/2", "2006.1.2", "Monday, 2 January 2006", "Mon, 2 Jan 2006"} {
		layouts = append(layouts, day)
		for _, clock := range []string{"T15:04:05", " 15:04:05", "T15:04", " 15:04", " 3:04:05 PM", " 3:04 PM"} {
			for _, zone := range []string{"Z07:00", "", " Z07:00", " GMT"} {
				layouts = append(layouts, day+clock+zone)
			}
		}
	}
	return layouts
}()

func parseTime(s scope, text string) time.Time {
	for _, layout := range readableTimeLayouts {
		s.charge(elementCost + len(text))
		if t, err := time.Parse(layout, text); err == nil {
			return t.UTC()
		}
	}
	s.fail("'%.100s' is not a date. Write it in ISO 8601 form, such as 2030-01-31T00:00:00Z.", text)
	return time.Time{}
}

func dateTimeAdd(s scope, a []any) any {
	parts := isoDuration.FindStringSubmatch(as[string](s, a[1]))
	if parts == nil {
		s.fail("The duration must be in ISO 8601 form, such as P30D.")
	}
	n := mapSlice(parts[1:], atoi)
	if parts[0][0] == '-' {
		n = mapSlice(n, func(x int) int { return -x })
	}
	t := parseTime(s, as[string](s, a[0]))
	days := 365*(n[0]+n[1]/12) + 30*(n[1]%12) + 7*n[2] + n[3] // as on Azure, the calendar is ignored
	t = time.Date(t.Year(), t.Month(), t.Day()+days, t.Hour()+n[4], t.Minute()+n[5], t.Second()+n[6], t.Nanosecond(), time.UTC)
	return formatTime(s, t, a[2:], time.RFC3339)
}
