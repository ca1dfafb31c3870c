// Package architecture enforces the structure of the code: which package may import which, and other rules that the
// compiler does not check.
package architecture
