package template

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// This file has the subset of .NET's string, number and date formats that templates use.

var (
	placeholder  = regexp.MustCompile(`\{\{|\}\}|\{(\d{1,4})(?:, *(-?\d{1,3}))?(?::([^{}]*))?\}|[{}]`)
	numberFormat = regexp.MustCompile(`^([DdXx])(\d{0,2})$`)
	timeField    = regexp.MustCompile(`'[^']*'|\\.|y+|M+|d+|H+|h+|m+|s+|f+|t+|z+|K`)
	isoDuration  = regexp.MustCompile(strings.ReplaceAll(`^-?P(?:#Y)?(?:#M)?(?:#W)?(?:#D)?(?:T(?:#H)?(?:#M)?(?:#S)?)?$`, "#", `(\d{1,9})`))
)

// atoi converts digits that a pattern has matched. An absent group is 0.
func atoi(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}

func format(s scope, a []any) any {
	var size int64
	return placeholder.ReplaceAllStringFunc(as[string](s, a[0]), func(match string) string {
		s.charge(elementCost)
		if match == "{{" || match == "}}" {
			return match[:1]
		}
		parts := placeholder.FindStringSubmatch(match)
		index := atoi(parts[1]) + 1
		if parts[1] == "" || index >= len(a) {
			s.fail("'%s' refers to no argument. Write literal braces as {{ and }}.", match)
		}
		text := toText(a[index])
		if n, ok := a[index].(int64); ok && parts[3] != "" {
			text = formatNumber(s, n, parts[3])
		}
		text = fmt.Sprintf("%*s", atoi(parts[2]), text)
		size += int64(len(text))
		s.checkSize(size)
		return text
	})
}

func formatNumber(s scope, n int64, layout string) string {
	if strings.Trim(layout, "0") == "" {
		layout = "D" + strconv.Itoa(len(layout))
	}
	if strings.EqualFold(layout, "N0") {
		text := strconv.FormatInt(n, 10)
		for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
			text = text[:i] + "," + text[i:]
		}
		return text
	}
	parts := numberFormat.FindStringSubmatch(layout)
	if parts == nil {
		s.fail("The number format '%s' is not supported. Use D, X, N0 or zeros.", layout)
	}
	return fmt.Sprintf("%.*"+strings.ReplaceAll(parts[1], "D", "d"), max(atoi(parts[2]), 1), n)
}

const basicTime = "20060102T150405Z"

var standardTimeLayouts = map[string]string{"u": "2006-01-02 15:04:05Z", "s": "2006-01-02T15:04:05", "d": "01/02/2006",
	"o": "2006-01-02T15:04:05.0000000Z", "O": "2006-01-02T15:04:05.0000000Z"}

var timeFieldLayouts = map[string]string{"yyyy": "2006", "yy": "06", "MMMM": "January", "MMM": "Jan", "MM": "01", "M": "1",
	"dddd": "Monday", "ddd": "Mon", "dd": "02", "d": "2", "HH": "15", "hh": "03", "h": "3", "mm": "04", "m": "4",
	"ss": "05", "s": "5", "fff": ".000", "fffffff": ".0000000", "tt": "PM", "zzz": "-07:00", "K": "Z07:00"}

// formatTime uses the format in the optional argument, or else a Go layout.
func formatTime(s scope, t time.Time, optionalFormat []any, otherwise string) string {
	if len(optionalFormat) == 0 {
		return t.Format(otherwise)
	}
	custom := as[string](s, optionalFormat[0])
	if layout := standardTimeLayouts[custom]; layout != "" {
		return t.Format(layout)
	} else if len(custom) == 1 {
		s.fail("The date format '%s' is not supported. Use u, s, o, d or a custom format.", custom)
	}
	return timeField.ReplaceAllStringFunc(custom, func(name string) string {
		switch {
		case name[0] == '\\':
			return name[1:]
		case name[0] == '\'':
			return name[1 : len(name)-1]
		case name == "H":
			return strconv.Itoa(t.Hour())
		case timeFieldLayouts[name] == "":
			s.fail("The date field '%s' is not supported.", name)
		}
		return strings.TrimPrefix(t.Format(timeFieldLayouts[name]), ".")
	})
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
	for _, layout := range []string{basicTime, time.RFC3339, standardTimeLayouts["u"], standardTimeLayouts["s"], time.DateOnly} {
		if t, err := time.Parse(layout, as[string](s, a[0])); err == nil {
			t = t.UTC()
			days := 365*(n[0]+n[1]/12) + 30*(n[1]%12) + 7*n[2] + n[3] // as on Azure, the calendar is ignored
			t = time.Date(t.Year(), t.Month(), t.Day()+days, t.Hour()+n[4], t.Minute()+n[5], t.Second()+n[6], t.Nanosecond(), time.UTC)
			return formatTime(s, t, a[2:], time.RFC3339)
		}
	}
	s.fail("The date must be in ISO 8601 form, such as 2030-01-31T00:00:00Z.")
	return nil
}
