package printable

import (
	"fmt"
	"strings"
	"time"
)

// Size formats a byte count with a binary unit.
func Size(n int64) string {
	const unit = 1024
	if n < unit {
		return fmt.Sprintf("%d B", n)
	}
	v := float64(n)
	i := -1
	for v >= unit && i < 4 {
		v /= unit
		i++
	}
	return fmt.Sprintf("%.1f %ciB", v, "KMGTP"[i])
}

// Time formats t in the local zone, or returns "-" for the zero time.
func Time(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.Local().Format("2006-01-02 15:04:05")
}

// Dash returns "-" in place of an empty string.
func Dash(s string) string {
	if s == "" {
		return "-"
	}
	return s
}

// Ago formats the time from t to now in its largest unit, or returns "never" for the zero time.
func Ago(t, now time.Time) string {
	switch age := now.Sub(t); {
	case t.IsZero():
		return "never"
	case age < time.Minute:
		return "just now"
	case age < time.Hour:
		return fmt.Sprintf("%dm ago", int(age.Minutes()))
	case age < 48*time.Hour:
		return fmt.Sprintf("%dh ago", int(age.Hours()))
	default:
		return fmt.Sprintf("%dd ago", int(age.Hours()/24))
	}
}

// Count returns a number with its noun, such as "1 node" or "2 repositories". The noun must have a regular plural.
func Count[T int | int32 | int64 | uint32 | uint64](n T, noun string) string {
	stem, endsInY := strings.CutSuffix(noun, "y")
	switch {
	case n == 1:
	case endsInY && !strings.ContainsAny(stem[max(0, len(stem)-1):], "aeou"):
		noun = stem + "ies"
	default:
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// Node names a node as an operator knows it.
func Node[T ~string](address string, region T) string { return address + " in " + string(region) }
