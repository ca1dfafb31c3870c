//go:build race

package e2e

// buildFlags enable the race detector in the program under test.
var buildFlags = []string{"-race"}
