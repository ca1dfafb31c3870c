//go:build !full

package scale

// Full reports whether the build tag full is set.
const Full = false
