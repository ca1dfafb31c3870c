package config

import (
	"fmt"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Bytes is a size, written as a number with an optional unit: 64MiB, 1.5GB, 4096. Case and the final B do not
// matter: G and GB are powers of 1000, Gi and GiB powers of 1024.
type Bytes int64

var units = []struct {
	suffix string
	factor float64
}{
	{"ki", 1 << 10}, {"mi", 1 << 20}, {"gi", 1 << 30}, {"ti", 1 << 40}, {"pi", 1 << 50},
	{"k", 1e3}, {"m", 1e6}, {"g", 1e9}, {"t", 1e12}, {"p", 1e15},
}

// ParseBytes parses a size in the syntax of Bytes.
func ParseBytes(s string) (Bytes, error) {
	number := strings.TrimSuffix(strings.ToLower(strings.TrimSpace(s)), "b")
	factor := 1.0
	for _, u := range units {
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
	return Bytes(f * factor), nil
}

// UnmarshalYAML reads a size.
func (b *Bytes) UnmarshalYAML(n *yaml.Node) error {
	v, err := ParseBytes(n.Value)
	if err != nil {
		return fmt.Errorf("line %d: %w", n.Line, err)
	}
	*b = v
	return nil
}
