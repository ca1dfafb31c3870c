//go:build race

package e2e

// buildFlags enable the race detector in the program under test.
var buildFlags = []string{"-race"}

// slowdown multiplies timeouts, because the detector makes compression, and so every repair and delta, several times slower.
const slowdown = 3
