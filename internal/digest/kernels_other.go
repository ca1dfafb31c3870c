//go:build !amd64 || purego

package digest

// kernels lists the kernels of this build, which has no assembly.
var kernels = []*kernel{scalar}
