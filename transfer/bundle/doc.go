// Package bundle writes and reads disks as one self-verifying stream, optionally without the data of base disks.
//
// Write takes its disks from Sources. A Reader checks a whole bundle and then offers each disk for random access.
// Both keep their state in a Scratch, so their memory does not grow with the disks. The package treats the bundle's
// description as opaque bytes. The format is described in docs/reference/formats/wire.md.
package bundle
