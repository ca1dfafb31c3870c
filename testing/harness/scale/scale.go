// Package scale lets a test use less data or fewer cases in the quick run than under the build tag full.
package scale

// Of returns full under the build tag full, and otherwise quick.
func Of[T any](quick, full T) T {
	if Full {
		return full
	}
	return quick
}
