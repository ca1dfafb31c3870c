//go:build !purego

package digest

import "github.com/klauspost/cpuid/v2"

// paired reports whether the CPU has the instructions that blocks needs.
var paired = cpuid.CPU.Supports(cpuid.AVX, cpuid.SHA)

// blocks hashes n >= 0 blocks of each of two messages into their states.
//
//go:noescape
func blocks(a, b *state, p, q *byte, n int)
