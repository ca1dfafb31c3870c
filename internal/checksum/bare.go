package checksum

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
