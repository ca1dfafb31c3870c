// Package pack stores frames back to back in one object, followed by a directory that lists them.
//
// docs/formats/pack.md specifies the format.
package pack
