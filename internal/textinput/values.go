package textinput

import (
	"fmt"
	"strconv"
	"strings"
)

var byteUnits = []struct {
	suffix string
	factor float64
}{
	{"ki", 1 << 10}, {"mi", 1 << 20}, {"gi", 1 << 30}, {"ti", 1 << 40}, {"pi", 1 << 50},
	{"k", 1e3}, {"m", 1e6}, {"g", 1e9}, {"t", 1e12}, {"p", 1e15},
}

// ParseBytes parses a size such as 64MiB, 1.5GB or 4096. Case and the final B do not matter: G and GB are powers of
// 1000, Gi and GiB powers of 1024.
func ParseBytes(s string) (int64, error) {
	number := strings.TrimSuffix(strings.ToLower(strings.TrimSpace(s)), "b")
	factor := 1.0
	for _, u := range byteUnits {
		if rest, ok := strings.CutSuffix(number, u.suffix); ok {
			number = rest
			factor = u.factor
			break
		}
	}
	f, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if err != nil || f < 0 || f*factor >= 1<<62 || f != f {
		return 0, fmt.Errorf("%.64q: must be a size such as 64MiB or 10GB", s)
	}
	return int64(f * factor), nil
}

// ParseBool accepts what strconv.ParseBool and YAML files accept, in any case.
func ParseBool(text string) (bool, error) {
	switch strings.ToLower(Trim(text)) {
	case "true", "t", "1", "yes", "y", "on":
		return true, nil
	case "false", "f", "0", "no", "n", "off":
		return false, nil
	}
	return false, fmt.Errorf("%.64q: must be true or false", text)
}
