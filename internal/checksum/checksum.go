// Package checksum parses the checksums that users give for downloads.
package checksum

import (
	"encoding/hex"
	"fmt"
	"strings"
)

// Sum is an algorithm name and a digest, both in lower case.
type Sum struct{ Algorithm, Hex string }

// Parse accepts "sha256:HEX" and "sha512:HEX" in either case.
func Parse(s string) (Sum, error) {
	algorithm, digits, _ := strings.Cut(strings.ToLower(s), ":")
	b, err := hex.DecodeString(digits)
	if err == nil && (algorithm == "sha256" && len(b) == 32 || algorithm == "sha512" && len(b) == 64) {
		return Sum{algorithm, digits}, nil
	}
	return Sum{}, fmt.Errorf("%.140q: must be sha256: and 64 hex digits, or sha512: and 128 hex digits", s)
}

// WithAlgorithm adds "sha256:" or "sha512:" to a bare digest of that length, and returns other text unchanged.
// Parse stays strict, because stored imports must be valid for older nodes.
func WithAlgorithm(s string) string {
	for _, prefix := range []string{"sha256:", "sha512:"} {
		if _, err := Parse(prefix + s); err == nil {
			return prefix + s
		}
	}
	return s
}
