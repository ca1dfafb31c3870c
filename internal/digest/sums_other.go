//go:build !amd64 || purego

package digest

// paired is false because blocks exists only for amd64. Other CPUs use crypto/sha256.
const paired = false

func blocks(_, _ *state, _, _ *byte, _ int) { panic("digest: no blocks for this processor") }
