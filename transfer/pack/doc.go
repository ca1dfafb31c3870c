// Package pack stores frames back to back in one object, followed by a directory that lists them.
//
// docs/reference/formats/pack.md specifies the format.
package pack
