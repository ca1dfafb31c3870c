package gallery

import (
	"fmt"
	"strings"
)

// Rate is a network rate in bytes per second.
type Rate int64

// The range of a bandwidth limit. Below MinRate, sending one frame would take longer than the receiver's stall timeout.
const (
	MinRate Rate = 64 << 10
	MaxRate Rate = 1 << 40
)

// rateUnits are the units of ParseRate: numerator and denominator of bytes per second.
var rateUnits = []struct {
	text     string
	num, den int64
}{
	{"kbit/s", 1e3, 8}, {"Mbit/s", 1e6, 8}, {"Gbit/s", 1e9, 8}, {"bit/s", 1, 8},
	{"kB/s", 1e3, 1}, {"MB/s", 1e6, 1}, {"GB/s", 1e9, 1},
	{"KiB/s", 1 << 10, 1}, {"MiB/s", 1 << 20, 1}, {"GiB/s", 1 << 30, 1}, {"B/s", 1, 1},
}

const rateForm = "a number with one of the units kbit/s, Mbit/s, Gbit/s, kB/s, MB/s, GB/s, KiB/s, MiB/s, GiB/s, such as 100Mbit/s"

// ParseRate parses a rate such as 100Mbit/s, 12.5MB/s or 10MiB/s: a number with at most six decimals, directly followed
// by a case-sensitive unit. It rounds down to whole bytes per second. Use Validate to check the range. Errors are
// ErrInvalid for the field "rate".
func ParseRate(s string) (Rate, error) {
	for _, u := range rateUnits {
		number, ok := strings.CutSuffix(s, u.text)
		if !ok {
			continue
		}
		millionths, ok := parseMillionths(number)
		if !ok {
			break
		}
		// Multiply the integer and fractional parts separately to avoid overflow.
		whole := millionths / 1e6
		rest := millionths % 1e6
		if whole > int64(MaxRate)*u.den/u.num {
			return 0, rateBounds()
		}
		return Rate((whole*u.num + rest*u.num/1e6) / u.den), nil
	}
	if len(s) > 40 {
		s = s[:40]
	}
	return 0, invalid("rate", "%q: must be %s", s, rateForm)
}

// parseMillionths parses a decimal with at most 12 integer and 6 fractional digits, so the result is below 10^18.
func parseMillionths(s string) (int64, bool) {
	whole, fraction, point := strings.Cut(s, ".")
	if whole == "" || len(whole) > 12 || point && fraction == "" || len(fraction) > 6 {
		return 0, false
	}
	var n int64
	for _, c := range []byte(whole + fraction + strings.Repeat("0", 6-len(fraction))) {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = n*10 + int64(c-'0')
	}
	return n, true
}

// Validate checks that the rate is valid for a limit. Zero is rejected, with an error that names the alternative.
func (r Rate) Validate() error {
	switch {
	case r == 0:
		return invalid("rate", "must be above 0; use loggia pause to stop replication, or loggia limit remove to lift the limit")
	case r < MinRate || r > MaxRate:
		return rateBounds()
	}
	return nil
}

func rateBounds() error {
	return invalid("rate", "must be at least %s (%d bytes/s) and at most %s", MinRate, int64(MinRate), MaxRate)
}

// String returns the rate in decimal bytes, or in binary ones where that is exact: 12.5 MB/s, 10 MiB/s.
func (r Rate) String() string {
	for _, u := range []struct {
		unit int64
		text string
	}{{1 << 40, "TiB/s"}, {1 << 30, "GiB/s"}, {1 << 20, "MiB/s"}, {1 << 10, "KiB/s"}} {
		if int64(r) >= u.unit && int64(r)%u.unit == 0 {
			return fmt.Sprintf("%d %s", int64(r)/u.unit, u.text)
		}
	}
	unit := int64(1)
	text := "B/s"
	for _, u := range []struct {
		unit int64
		text string
	}{{1e9, "GB/s"}, {1e6, "MB/s"}, {1e3, "kB/s"}} {
		if int64(r) >= u.unit {
			unit = u.unit
			text = u.text
			break
		}
	}
	whole := int64(r) / unit
	rest := int64(r) % unit
	if rest == 0 {
		return fmt.Sprintf("%d %s", whole, text)
	}
	digits := strings.TrimRight(fmt.Sprintf("%09d", rest*(1e9/unit)), "0")
	return fmt.Sprintf("%d.%s %s", whole, digits[:min(3, len(digits))], text)
}
