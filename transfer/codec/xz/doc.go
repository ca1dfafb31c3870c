// Package xz decompresses .xz files as a stream, in bounded memory.
package xz
