//go:build !purego

package digest

import "testing"

// TestSumsOfOlderProcessors tests the fallback for CPUs without the SHA extensions.
func TestSumsOfOlderProcessors(t *testing.T) {
	defer func(was bool) { paired = was }(paired)
	paired = false
	t.Run("every length", TestSumsOfEveryLength)
	t.Run("many", TestSumsOfMany)
	t.Run("vectors", TestVectors)
}
